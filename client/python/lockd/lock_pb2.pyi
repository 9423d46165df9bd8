# The module creates its classes at run time, so no type checker can follow it.
from typing import Any

def __getattr__(name: str) -> Any: ...
