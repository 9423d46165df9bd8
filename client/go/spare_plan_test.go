package lockd

import (
	"testing"
	"time"

	"lockd/internal/pb"
)

// Between searches

func TestSparesAreDialedAfterASecondAndThenCostNothing(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.pool.setBudget(2)
		s.search(990 * ms)
		s.expectOpen("a")
		s.run(1100 * ms)
		s.expectOpen("a b c")
		s.run(time.Hour)
		s.expectDials(3, 3)
		s.expectCount("polls", s.polls, 0, 0)
	})
}

func TestConnectionsOfTheProbeStay(t *testing.T) {
	simulate(t, endpoints("c,b,a"), func(s *simulation) {
		s.pool.setBudget(s.pool.sparesWanted())
		s.search(time.Minute)
		s.expectTaken("a")
		s.expectOpen("a b c")
		s.expectDials(3, 3)
	})
}

func TestSparesFollowTheBudget(t *testing.T) {
	simulate(t, endpoints("a,b,c"), func(s *simulation) {
		s.connect(0)
		for _, budget := range []int{0, 1, 2, 0} {
			s.pool.setBudget(budget)
			s.run(30 * second)
			s.expectCount("spares", len(s.open)-1, budget, budget)
		}
	})
}

func TestEachNodeHasOneSpareWhateverItsAddresses(t *testing.T) {
	simulate(t, endpoints("a,b2,c2"), func(s *simulation) {
		s.nodes["b2"], s.nodes["c2"] = s.nodes["b"], s.nodes["c"]
		s.pool.setBudget(10)
		s.search(time.Minute)
		s.expectOpen("a b2 c2")
		s.expectDials(3, 3)
	})
}

func TestSparesAreNotSoughtThroughABalancer(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		s.backends = []string{"a"}
		s.advertise("balancer", "balancer", "balancer")
		s.pool.setBudget(2)
		s.search(time.Minute)
		s.expectDials(1, 1)
	})
}

func TestNodesThatCannotTellASpareGetNone(t *testing.T) {
	simulate(t, endpoints("a,b,c"), func(s *simulation) {
		s.offerOnly(featureRelay | featurePoll)
		s.pool.setBudget(2)
		s.search(time.Hour)
		s.expectOpen("a")
		s.expectDials(3, 3)
		s.expectCount("wanted spares", s.pool.sparesWanted(), 0, 0)
	})
}

func TestRefusedSpareIsSeldomDialedAndLogsNothing(t *testing.T) {
	full := &pb.Reason{Code: pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED}
	for _, reply := range append(foreignReplies(), full, helloOf("b", "a", featureRelay|featurePoll)) {
		simulate(t, endpoints("a"), func(s *simulation) {
			s.nodes["b"].reply = reply
			s.pool.setBudget(2)
			s.search(299 * second)
			s.expectOpen("a c")
			s.expectDialsTo("b", 1, 1)
			s.expectCount("warnings and errors", len(s.warnings)+len(s.pool.book.errors), 0, 0)
			s.elect("a", "abc")
			s.run(304 * second)
			s.expectOpen("a b c")
		})
	}
}

func TestNewCredentialsEndThePauseAfterARefusal(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.nodes["b"].reply = &pb.Reason{Code: pb.ErrorCode_ERROR_CODE_PROTOCOL}
		s.pool.setBudget(2)
		s.search(time.Minute)
		s.elect("a", "abc")
		s.pool.onNewCredentials(s.now)
		s.run(sparePauseMax + 100*ms)
		s.expectOpen("a b c")
	})
}

func TestSpareReturnsWithinTwentySecondsOfItsNode(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(2)
		s.elect("a", "ac")
		s.pool.onFailure(s.spareTo("b"), "reset", failureTransient, s.now)
		s.run(10 * time.Minute)
		s.expectDialsTo("b", 30, 65)
		s.elect("a", "abc")
		s.run(sparePauseMax + 100*ms)
		s.expectOpen("a b c")
	})
}

func TestSpareOfARemovedMemberIsClosed(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(2)
		s.advertise("a", "b")
		s.serve()
		s.run(time.Minute)
		s.expectOpen("a b")
		s.expectDials(0, 0)
	})
}

func TestSpareStaysUntilItsReplacementHasAnswered(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(2)
		old := s.spareTo("b")
		for _, hosts := range []string{"ac", "abc"} {
			s.dialed = nil
			s.elect("a", hosts)
			s.pool.replace(old)
			s.run(time.Minute)
			s.expectHosts("the client has dialed", s.dialed, "b")
			if isReplaced := s.spareTo("b") != old; isReplaced != (hosts == "abc") {
				s.Error("with the nodes", hosts, "isReplaced is", isReplaced)
			}
		}
	})
}

func TestRelayedClientMovesToTheLeaderOnceItsSpareAnswers(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(2)
		s.elect("b", "bc")
		s.nodes["b"].reply.(*pb.ServerHello).Leader = nil
		s.breakLink()
		s.run(3 * second)
		s.expectTaken("c")
		s.elect("b", "bc")
		s.run(1600 * ms)
		s.expectTaken("c b")
		s.expectDialsTo("b", 0, 0)
	})
}

// In a search

func TestSparesCarryAFailoverWithoutADial(t *testing.T) {
	for _, isFrozen := range []bool{false, true} {
		simulate(t, endpoints("a"), func(s *simulation) {
			s.connect(2)
			s.elect("", "bc")
			if !isFrozen {
				s.breakLink()
			}
			s.search(3 * second)
			s.elect("b", "bc")
			for _, host := range []string{"c", "b"} { // The nodes announce the leader.
				s.send(0, s.spareTo(host), s.nodes[host].reply)
				s.run(10 * ms)
			}
			s.expectTaken("b")
			s.expectOpen("b c")
			s.expectDials(0, 0)
		})
	}
}

func TestSearchDialsOnlyALeaderThatHasNoSpare(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.nodes["b"].isFirewalled = true
		s.pool.setBudget(2)
		s.search(3 * second)
		s.dialed = nil
		s.elect("b", "bc")
		s.breakLink()
		s.run(300 * ms)
		s.expectTaken("a b")
		s.expectDialsTo("b", 1, 1)
		s.expectDialsTo("c", 0, 0)
	})
}

func TestPauseOfAllNodesClosesNoConnection(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(2)
		b, c := s.spareTo("b"), s.spareTo("c")
		for _, node := range s.nodes {
			node.helloTime = 4 * second
		}
		s.search(3900 * ms)
		s.pool.settle(s.used, s.now) // The leader has answered.
		s.run(time.Minute)
		s.expectTaken("")
		if s.expectOpen("a b c"); s.spareTo("b") != b || s.spareTo("c") != c {
			s.Error("a spare was replaced")
		}
	})
}

func TestDeadSparesDelayTheDialsByATenthOfTheTTLOrGrace(t *testing.T) {
	for grace, delay := range map[time.Duration]time.Duration{0: second, 3 * second: 300 * ms} {
		simulate(t, Config{Endpoints: []string{"a"}, Grace: grace}, func(s *simulation) {
			s.connect(2)
			s.elect("b", "bc")
			s.nodes["b"].ignoresPolls, s.nodes["c"].ignoresPolls = true, true
			s.breakLink()
			s.run(delay - 10*ms)
			s.expectDials(0, 0)
			s.run(600 * ms)
			s.expectTaken("b")
		})
	}
}

func TestPauseOfAllNodesCostsDialsToAMajority(t *testing.T) {
	for _, hosts := range []string{"a,b,c", "a"} {
		simulate(t, endpoints(hosts), func(s *simulation) {
			s.connect(2)
			for _, node := range s.nodes {
				node.reply = nil
			}
			s.search(2900 * ms)
			s.expectDials(2, 2)
		})
	}
}

func TestUnansweredDialsDelayTheLastMemberUntilOneIsOverdue(t *testing.T) {
	for firewalled, delay := range map[string]time.Duration{"": 3 * second, "a": 1250 * ms, "b": 1250 * ms} {
		simulate(t, endpoints("a"), func(s *simulation) {
			s.connect(2)
			s.elect("c", "abc")
			s.nodes["c"].ignoresPolls = true
			for _, host := range []string{"a", "b"} {
				s.nodes[host].reply, s.nodes[host].isFirewalled = nil, host == firewalled
			}
			s.breakLink()
			s.run(delay)
			s.expectDialsTo("c", 0, 0)
			s.run(100 * ms)
			s.expectTaken("c")
		})
	}
}

func TestWithoutSparesUnansweredDialsDelayTheLastMemberByASecond(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(0)
		s.elect("c", "abc")
		s.nodes["a"].reply, s.nodes["b"].reply = nil, nil
		s.breakLink()
		s.run(1400 * ms)
		s.expectTaken("c")
	})
}

func TestDialsBesideDeadSparesDoNotDelayTheLeader(t *testing.T) {
	simulate(t, endpoints("a,b,c"), func(s *simulation) {
		s.connect(2)
		s.nodes["b"].reply, s.nodes["c"].reply = nil, nil
		s.breakLink()
		s.run(1100 * ms)
		s.expectTaken("a")
	})
}

func TestSameLeaderGetsOnlyAsLongAsTheSearchHasLasted(t *testing.T) {
	simulate(t, endpoints("a"), func(s *simulation) {
		s.connect(2)
		s.nodes["a"].reply = nil // A proxy before it is stuck.
		s.search(300 * ms)
		s.expectCount("relays", len(s.taken), 1, 1)
	})
}

func TestBalancerThatHasLedToTheDeadLeaderIsNotDialed(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		s.backends = []string{"a", "b"}
		s.connect(2)
		s.elect("a", "bc") // The followers still name it.
		s.onTaken = func(string) { s.loseLeader("") }
		s.breakLink()
		s.run(900 * ms)
		s.expectDialsTo("a", 1, 10)
		s.expectDialsTo("b", 0, 0)
	})
}

func TestSparesDoNotHideALeaderThatAdvertisesTheBalancer(t *testing.T) {
	simulate(t, endpoints("balancer"), func(s *simulation) {
		elect := func(leader, hosts string) {
			s.elect(leader, hosts)
			for _, host := range hosts {
				s.nodes[string(host)].reply.(*pb.ServerHello).Leader.ClientAddress = []byte("balancer")
			}
		}
		s.backends = []string{"a", "b", "b", "b", "c"}
		s.advertise("balancer", "balancer", "balancer")
		elect("a", "abc")
		s.pool.setBudget(2)
		s.search(3 * second)
		elect("c", "bc")
		s.breakLink()
		s.run(30 * second)
		s.expectTaken("a b c")
		s.expectOpen("c") // A spare would use up a place at the balancer.
	})
}
