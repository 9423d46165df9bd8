"""The scenarios that every client must pass. They start in the order of these imports, so the slow ones come first."""
from runner.scenario import SCENARIOS

from . import (survival, relays, signals, waits, slow_nodes, other_clusters, security, spares, losses, departures, options,
               late_attach, ownership, exclusion)

__all__ = ["SCENARIOS", "survival", "relays", "signals", "waits", "slow_nodes", "options", "ownership", "other_clusters",
           "security", "spares", "losses", "departures", "late_attach", "exclusion"]
