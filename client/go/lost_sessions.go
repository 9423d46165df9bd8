package lockd

import (
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// lostSessions makes sessions expire in the cluster, which would keep them for another TTL after
// an outage. Close does not wait for it. Client.mu guards it.
type lostSessions struct {
	requests    map[*pb.AbandonSessionRequest]*link // with the link that owes the reply, or nil
	pausedUntil time.Time
	isSupported bool // A hello has shown feature level 6. A restarted relay may show less.
}

// giveBackIfLost gives the session back if its deadline has passed, and no code runs under its locks.
func (s *session) giveBackIfLost() {
	c := s.client
	if !s.isLost || s.holds > 0 || c.isClosing {
		return
	}
	s.isLost = false
	if c.lost.requests == nil {
		c.lost.requests = map[*pb.AbandonSessionRequest]*link{}
	}
	c.lost.requests[&pb.AbandonSessionRequest{SessionId: s.id, Nonce: s.nonce[:], IsLost: true}] = nil
	c.activate()
	c.flush()
}

func (lost *lostSessions) flush(l *link) {
	if !lost.isSupported {
		lost.requests = nil
	}
	for request, sentOn := range lost.requests {
		if sentOn != l && time.Now().After(lost.pausedUntil) {
			lost.send(l, request)
		}
	}
}

func (lost *lostSessions) send(l *link, request *pb.AbandonSessionRequest) {
	lost.requests[request] = l
	l.send(opAbandon, request, func(reply proto.Message) {
		refusal, _ := reply.(*pb.Error)
		if refusal.GetCode() == pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED && lost.requests[request] == l {
			lost.requests[request], lost.pausedUntil = nil, time.Now().Add(retryAfter(refusal))
		} else {
			delete(lost.requests, request)
		}
	})
}
