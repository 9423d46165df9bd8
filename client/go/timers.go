package lockd

import (
	"math/rand"
	"time"
)

// The table "Constants" of docs/reference/protocol.md.
const (
	step              = 250 * time.Millisecond
	backoffMin        = 20 * time.Millisecond
	backoffMax        = 1 * time.Second
	dialTimeout       = 5 * time.Second
	shortDialMax      = 2 * time.Second
	restMax           = 10 * time.Second
	overdue           = 1 * time.Second
	leaderPoll        = 500 * time.Millisecond
	pollTimeout       = 6 * time.Second
	majorityTrust     = 10 * time.Second
	memberPatienceMax = 2 * time.Second
	relayWaitMax      = 500 * time.Millisecond
	roundTripMax      = 600 * time.Millisecond
	sparePauseMin     = 2 * time.Second
	sparePauseMax     = 20 * time.Second
	balancerPauseMin  = 6 * time.Second
	balancerTries     = 5
	spareLasted       = 5 * time.Second
	refusedSparePause = 600 * time.Second
	leaderSparePoll   = 1 * time.Second
	sparesMax         = 64
	holderMemory      = 30 * time.Second
	shortage          = 60 * time.Second
	credentialsCheck  = 20 * time.Second
	membersAge        = 60 * time.Second
	learnedMax        = 32
	stragglerTimeout  = 200 * time.Millisecond
)

// never is later than any time of Client.clock. Adding a pause to it does not overflow.
const never = time.Duration(1 << 62)

func jitter(random *rand.Rand, d time.Duration) time.Duration {
	return d/2 + time.Duration(random.Int63n(int64(d/2)))
}
