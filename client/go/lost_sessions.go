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
	answered    chan struct{}                       // is notified after each reply
	pausedUntil time.Time
}

// giveBackIfLost gives the session back if its deadline has passed, and no code runs under its locks.
// It returns the request, or nil.
func (s *session) giveBackIfLost() *pb.AbandonSessionRequest {
	c := s.client
	if !s.isLost || s.holds > 0 || c.isClosing {
		return nil
	}
	s.isLost = false
	if c.lost.requests == nil {
		c.lost.requests, c.lost.answered = map[*pb.AbandonSessionRequest]*link{}, make(chan struct{}, 1)
	}
	request := &pb.AbandonSessionRequest{SessionId: s.id, Nonce: s.nonce[:], IsLost: true}
	c.lost.requests[request] = nil
	c.activate()
	c.flush()
	return request
}

func (lost *lostSessions) isPending(request *pb.AbandonSessionRequest) bool {
	_, isListed := lost.requests[request]
	return isListed
}

func (lost *lostSessions) flush(l *link) {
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
			notify(lost.answered)
		}
	})
}
