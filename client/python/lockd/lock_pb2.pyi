# protoc writes a module that no type checker can follow.
from typing import Any

def __getattr__(name: str) -> Any: ...
