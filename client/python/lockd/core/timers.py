"""The table "Constants" of docs/reference/protocol.md. Times are in seconds."""
from random import Random

STEP = 0.25
BACKOFF_MIN = 0.02
BACKOFF_MAX = 1.0
DIAL_TIMEOUT = 5.0
SHORT_DIAL_MAX = 2.0
REST_MAX = 10.0
OVERDUE = 1.0
LEADER_POLL = 0.5
POLL_TIMEOUT = 6.0
MAJORITY_TRUST = 10.0
MEMBER_PATIENCE_MAX = 2.0
RELAY_WAIT_MAX = 0.5
ROUND_TRIP_MAX = 0.6
SPARE_PAUSE_MIN = 2.0
SPARE_PAUSE_MAX = 20.0
BALANCER_PAUSE_MIN = 6.0
BALANCER_TRIES = 5
SPARE_LASTED = 5.0
REFUSED_SPARE_PAUSE = 600.0
LEADER_SPARE_POLL = 1.0
SPARES_MAX = 64
HOLDER_MEMORY = 30.0
SHORTAGE = 60.0
CREDENTIALS_CHECK = 20.0
MEMBERS_AGE = 60.0
LEARNED_MAX = 32
STRAGGLER_TIMEOUT = 0.2


def clamp(value: float, least: float, most: float) -> float:
    return min(max(value, least), most)


def jitter(random: Random, seconds: float) -> float:
    return seconds * random.uniform(0.5, 1)
