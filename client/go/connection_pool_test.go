package lockd

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

func frozenThen(count int, host string) []string {
	return append(strings.Fields(strings.Repeat("frozen ", count)), host)
}

// The first contact

func TestFirstContactPrefersTheLeader(t *testing.T) {
	simulate(t, endpoints("b,c,a"), func(s *simulation) {
		s.search(10 * ms)
		s.expectTaken("a")
		s.expectOpen("a")
		s.expectDials(3, 3)
	})
}

func TestFrozenFollowerHardlyDelaysTheFirstContact(t *testing.T) {
	simulate(t, endpoints("frozen,b,a"), func(s *simulation) {
		s.search(stragglerTimeout + 10*ms)
		s.expectTaken("a")
		s.expectDials(3, 3)
	})
}

func TestFirstContactRedialsASilentEndpoint(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		s.backends = frozenThen(3, "a")
		s.search(800 * ms)
		s.expectTaken("a")
		s.expectOpen("a")
	})
}

func TestEndpointsThatWereAllDownAreComparedWhenTheyComeUp(t *testing.T) {
	simulate(t, endpoints("a,b"), func(s *simulation) {
		s.elect("", "")
		s.search(3 * second)
		s.elect("a", "ab")
		s.nodes["b"].reply.(*pb.ServerHello).ClusterId = 6
		s.run(second)
		expectText(s.T, s.err, ErrInvalid, "give endpoints of one cluster only")
	})
}

// Outdated knowledge

func TestOutdatedListOfOneMemberIsNoMajority(t *testing.T) {
	simulate(t, endpoints("a,b,c"), func(s *simulation) {
		s.elect("a", "a")
		s.advertise("a")
		s.connect(0)
		s.elect("b", "abc")
		s.nodes["a"].reply = helloOf("a", "", featureRelay|featurePoll)
		s.loseLeader("")
		s.run(second)
		s.expectTaken("b")
	})
}

func TestFollowersWhoseRelaysFailDoNotKeepABalancerFromBeingDialed(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		s.backends = []string{"a", "b", "c", "a"}
		s.advertise("", "", "")
		for _, host := range s.backends {
			s.nodes[host].reply.(*pb.ServerHello).Leader.ClientAddress = []byte("hidden")
		}
		s.nodes["hidden"] = &simulatedNode{isFirewalled: true}
		s.connect(0)
		s.onTaken = func(host string) {
			if host != "a" {
				s.loseLeader("hidden")
			}
		}
		s.breakLink()
		s.run(4 * second)
		s.expectDialsTo("a", 1, 2)
	})
}

func TestProxyThatAcceptsADialInVainCostsTwoSeconds(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.advertise("a")
		s.connect(0)
		s.nodes["a"].reply = nil
		s.breakLink()
		s.run(1500 * ms)
		s.elect("a", "a")
		s.run(600 * ms)
		s.expectTaken("a")
		s.expectDials(2, 2)
	})
}

func TestUnsupportedVersionIsLoggedOnce(t *testing.T) {
	const warning = "node 3 runs lockd 0.7.0, but this client needs 0.8.0 or later; upgrade the nodes"
	for version, wanted := range map[string]string{"0.7.0": warning, "0.8.0": "", "0.10.0": "", "10.0.0": ""} {
		simulate(t, endpoints("a"), func(s *simulation) {
			for i := 0; i < 2; i++ {
				s.pool.onMembers(&pb.StatusReply{NodeId: 3, Version: []byte(version)}, s.now)
			}
			if strings.Join(s.warnings, "\n") != wanted {
				s.Error("the warnings for", version, "are", s.warnings)
			}
		})
	}
}

// Other clusters

func foreignReplies() []proto.Message {
	return []proto.Message{&pb.Reason{Code: pb.ErrorCode_ERROR_CODE_WRONG_CLUSTER}, &pb.ServerHello{Magic: magic, Version: 1, FeatureLevel: 6, ClusterId: 6}}
}

func TestEndpointThatComesUpInAnotherClusterIsSkipped(t *testing.T) {
	for _, reply := range foreignReplies() {
		simulate(t, endpoints("b,a"), func(s *simulation) {
			s.connect(0)
			s.nodes = map[string]*simulatedNode{"b": {reply: reply}}
			s.breakLink()
			s.run(50 * second)
			expect(s.T, s.err)
			s.expectTaken("")
			if text := s.pool.book.describeErrors(); !strings.Contains(text, "b:7420: the node belongs to another cluster (") {
				s.Error("the errors are", text)
			}
			if len(s.warnings) != 1 || !strings.HasPrefix(s.warnings[0], "skipping b:7420") {
				s.Error("the warnings are", s.warnings)
			}
		})
	}
}

func TestOnlyASearchThatBeginsAfterAMinuteFollowsANewCluster(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(0)
		s.elect("a", "a")
		s.nodes["a"].reply.(*pb.ServerHello).ClusterId = 6
		s.breakLink()
		for _, mayFollow := range []bool{false, false, true} {
			s.err = nil
			s.search(40 * second)
			if expect(s.T, s.err, ErrUnavailable, errOtherCluster); s.pool.mayFollow(s.err) != mayFollow {
				s.Error("mayFollow is not", mayFollow)
			}
		}
		s.pool.forgetCluster(s.now)
		s.search(10 * ms)
		s.expectTaken("a")
	})
}

// Kept connections

func TestOutageCostsOnlyTheDialsToAMajority(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(0)
		s.elect("", "abc")
		s.loseLeader("")
		s.run(8 * second)
		s.elect("b", "abc")
		s.run(10 * second)
		s.expectDials(1, 1)
		s.expectOpen("b")
	})
}

func TestTwoNodesAreNoMajorityWithoutTheMemberList(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		s.backends = []string{"a", "b", "c"}
		s.elect("", "ab")
		s.nodes["c"] = &simulatedNode{reply: helloOf("c", "c", featurePoll)}
		s.search(2 * second)
		s.expectTaken("c")
	})
}

func TestMajorityWithoutALeaderIsTrustedForTenSeconds(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(0)
		s.elect("", "ab")
		s.nodes["c"] = &simulatedNode{reply: helloOf("c", "c", featurePoll)}
		s.loseLeader("")
		s.run(majorityTrust - ms)
		s.expectTaken("")
		s.run(10 * ms)
		s.expectTaken("c")
	})
}

func TestBalancerThatLeadsToTheSameNodeIsDialedEverMoreRarely(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		s.backends = []string{"a"}
		s.connect(0)
		s.elect("", "a")
		s.loseLeader("")
		s.run(8 * second)
		s.expectDialsTo("a", 5, 10)
		s.spareTo("a")
	})
}

func TestKeptConnectionThatFallsSilentIsReplaced(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(0)
		s.elect("a", "a")
		s.nodes["a"].ignoresPolls = true
		s.loseLeader("")
		s.run(1600 * ms)
		s.expectTaken("a")
		s.expectOpen("a")
		s.expectDialsTo("a", 1, 1)
	})
}

func TestKeptConnectionSkipsTheFramesOfItsEarlierUse(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(0)
		s.loseLeader("")
		s.pool.onFrame(s.spareTo("a"), frame{op: opRelease, id: 7, message: &pb.ReleaseReply{}}, s.now)
		s.pool.onFrame(s.spareTo("a"), frame{op: opNotLeader, message: &pb.NotLeader{}}, s.now)
		s.run(2 * backoffMin)
		s.expectTaken("a")
		s.expectDialsTo("a", 0, 0)
	})
}

// Relays

func TestDirectClientWaitsForANewLeaderBeforeItTakesARelay(t *testing.T) {
	for _, each := range []struct {
		helloTime    time.Duration
		isFirewalled bool
		wait         time.Duration
		chosen       string
	}{{100 * ms, false, 110 * ms, "b"}, {1900 * ms, false, 1910 * ms, "b"}, {10 * second, false, 2010 * ms, "a"}, {0, true, 270 * ms, "a"}} {
		simulate(t, endpoints("a"), func(s *simulation) {
			s.connect(0)
			s.elect("b", "abc")
			s.nodes["b"].helloTime, s.nodes["b"].isFirewalled = each.helloTime, each.isFirewalled
			s.loseLeader("b")
			s.run(each.wait - 40*ms)
			s.expectTaken("")
			s.run(40 * ms)
			s.expectHosts("the client uses", []string{s.open[s.used.connection]}, each.chosen)
			s.expectDialsTo("a", 0, 0)
			s.elect("b", "abc")
			s.run(10 * second)
			s.expectOpen("b")
		})
	}
}

func TestRelayThatHasFailedLetsTheOtherAddressesHaveATurn(t *testing.T) {
	simulate(t, endpoints("b"), func(s *simulation) {
		s.nodes["a"].helloTime = 200 * ms
		s.onTaken = func(host string) {
			if host == "b" {
				s.loseLeader("")
			}
		}
		s.search(600 * ms)
		s.expectTaken("b a")
	})
}

func TestNearRelayThatDoesNotWorkDoesNotHideADistantLeader(t *testing.T) {
	simulate(t, endpoints("b"), func(s *simulation) {
		s.offerOnly(featureRelay)
		s.nodes["a"].helloTime = 600 * ms
		s.onTaken = func(host string) {
			if host == "b" {
				s.breakLink()
			}
		}
		s.search(5 * second)
		s.expectOpen("a")
	})
}

func TestSilentRelayIsLeftForItsLeader(t *testing.T) {
	simulate(t, endpoints("b"), func(s *simulation) {
		s.nodes["a"].isFirewalled = true
		s.connect(0)
		s.run(time.Minute)
		s.nodes["a"].isFirewalled = false
		s.search(10 * ms)
		s.expectTaken("a")
		s.expectOpen("a")
	})
}

func TestRelayedClientMovesOnlyToTheLeaderAndTriesEverMoreRarely(t *testing.T) {
	simulate(t, endpoints("b"), func(s *simulation) {
		s.nodes["a"].reply = helloOf("c", "a", featureRelay) // A balancer has the leader's address.
		s.offerOnly(featureRelay)
		s.search(2 * time.Minute)
		s.expectTaken("b")
		s.expectDialsTo("a", 7, 14)
		s.elect("a", "abc")
		s.run(sparePauseMax + second)
		s.expectTaken("b a")
		s.expectOpen("a")
	})
}

// Frozen and slow nodes

func TestFrozenLeaderIsLeftWithinASecond(t *testing.T) {
	simulate(t, endpoints("a,b,c"), func(s *simulation) {
		s.connect(0)
		s.elect("c", "bc")
		s.nodes["a"] = &simulatedNode{}
		s.search(second)
		s.expectTaken("c")
		s.expectOpen("c")
	})
}

func TestBalancerIsTriedEightTimesInThreeSeconds(t *testing.T) {
	for _, first := range []string{"a", "b"} {
		simulate(t, endpoints("balancer"), func(s *simulation) {
			s.advertise("x", "y", "z")
			for _, host := range []string{"a", "b"} {
				s.nodes[host].reply.(*pb.ServerHello).Leader.ClientAddress = []byte("x")
			}
			for _, host := range []string{"x", "y", "z"} {
				s.nodes[host] = &simulatedNode{isFirewalled: true}
			}
			s.backends = append([]string{first}, frozenThen(7, "b")...)
			s.connect(0)
			s.breakLink()
			s.run(3 * second)
			s.expectTaken("b")
			s.expectCount("open connections", s.openMax, 3, 3+3*2)
		})
	}
}

func TestSilentClusterGetsFewDials(t *testing.T) {
	simulate(t, endpoints("a,b,c"), func(s *simulation) {
		s.advertise("x", "y", "z")
		s.connect(0)
		for _, host := range strings.Split("abcxyz", "") {
			s.nodes[host] = &simulatedNode{}
		}
		s.search(time.Minute)
		// The silent link stays open beside two dials of each address.
		s.expectCount("open connections", s.openMax, 1+6, 1+6*2)
		s.expectDials(6, 220)
		for _, host := range strings.Split("abcxyz", "") {
			s.expectDialsTo(host, 6, 60)
		}
	})
}

func TestBusyNodeMayTakeSecondsForAHello(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(0)
		s.elect("a", "a")
		s.nodes["a"].helloTime = 4500 * ms
		s.breakLink()
		s.run(4600 * ms)
		s.expectTaken("a")
		s.expectDialsTo("a", 1, 3)
	})
}

func TestOnlyAHolderDialsBesideAHandshakeBehindABalancer(t *testing.T) {
	for hasHolds, taken := range map[bool]string{false: "", true: "a"} {
		simulate(t, endpoints("balancer"), func(s *simulation) {
			s.advertise()
			s.backends = []string{"a", "frozen", "a"}
			s.nodes["a"].reply.(*pb.ServerHello).Leader.ClientAddress = nil
			s.connect(0)
			s.breakLink()
			s.run(100 * ms)
			s.pool.onHandshake(s.spareTo("frozen"), hasHolds, s.now)
			s.run(4 * second)
			s.expectTaken(taken)
		})
	}
}

func TestDistantClientPassesFrozenNodesBehindABalancer(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		s.advertise()
		s.roundTrip, s.backends = 500*ms, []string{"a"}
		s.connect(0)
		s.backends = frozenThen(2, "a")
		s.breakLink()
		s.run(3600 * ms) // A dial that has connected gets three round trips before the next one.
		s.expectTaken("a")
	})
}
