"""The usable versions of one credential: the CA file, the certificate with its key, or the access token."""
import ssl
from collections.abc import Callable

from .core.operations import NEVER
from .endpoints import Endpoint

Content = tuple[bytes, ...]  # of each file of the credential
REFUSAL_SECONDS = 10.0
_LOAD_RETRY_SECONDS = 1.0


class Version:
    def __init__(self, content: Content) -> None:
        self.content = content
        self.refused_at: dict[Endpoint, float] = {}
        self.refusal = ""  # the first one with a known reason
        self.is_refusal_reported = False
        self.contexts: dict[Content, ssl.SSLContext] = {}  # for a certificate: by the content of the CA file


class Versions:
    """Keeps the newest version that could be loaded, and the newest with which the cluster has served the client.

    A file that loads may still be wrong, and only a node can tell. A refused version moves behind the other one for
    REFUSAL_SECONDS, and then comes first again.
    """

    def __init__(self, kind: str, path: str, content: Content, read: Callable[[], Content] | None) -> None:
        """`read` is None if the credential is never reloaded."""
        self.newest = self.working = Version(content)
        self._kind, self._path, self._read = kind, path, read
        self._rejected: tuple[Content, str] = (), ""  # the last content that could not be loaded, and why
        self._retry_at = -NEVER

    def reload(self, validate: Callable[[Version], object], now: float, warnings: list[str] | None) -> None:
        """Loads the files if they have changed. `validate` raises OSError or ValueError if they are unusable.

        Here and below, `warnings` is None for a spare, which logs nothing.
        """
        if self._read is None:
            return
        content: Content = ()
        try:
            content = self._read()
            if content == self.working.content:
                self.newest = self.working
            elif content != self.newest.content:
                if content == self._rejected[0] and now < self._retry_at:
                    return
                version = Version(content)
                validate(version)
                self.newest = version
            self._rejected, self._retry_at = ((), ""), -NEVER
        except (OSError, ValueError) as error:
            if warnings is None:
                return
            if self._rejected != (content, str(error)):
                warnings.append(f"cannot reload the {self._kind} {self._path}, so the previous one stays in use: {error}")
            self._rejected, self._retry_at = (content, str(error)), now + _LOAD_RETRY_SECONDS

    def has_changed(self) -> bool:
        """Reads the files without loading them. Any thread may call it."""
        try:
            return self._read is not None and self._read() != self.newest.content
        except (OSError, ValueError):
            return False

    def choose(self, endpoint: Endpoint, now: float, warnings: list[str] | None) -> Version:
        """Returns the version for a dial. The node's own refusals count most, and those of other nodes break a tie."""
        if warnings is not None and self.is_unproven(self.newest) and self.newest.refusal and not self.newest.is_refusal_reported:
            self.newest.is_refusal_reported = True
            warnings.append(f"the new {self._kind} {self._path} does not work, so the client falls back to the previous "
                            f"one: {self.newest.refusal}")
        candidates = self.newest, self.working
        for version in candidates:
            version.refused_at = {node: at for node, at in version.refused_at.items() if now - at < REFUSAL_SECONDS}
        return min(candidates, key=lambda each: (each.refused_at.get(endpoint, -NEVER), bool(each.refused_at)))

    def on_refused(self, used: Version, endpoint: Endpoint, why: str, now: float, warnings: list[str] | None) -> bool:
        """Returns whether another version is worth trying at this node. An empty `why` is a guess, and is not reported."""
        used.refused_at[endpoint] = now
        if why and not used.refusal:
            used.refusal = f"{endpoint}: {why}"
        return endpoint not in self.choose(endpoint, now, warnings).refused_at

    def on_accepted(self, used: Version) -> None:
        if used is self.newest:
            self.working = used

    def is_unproven(self, used: Version) -> bool:
        return used is self.newest and used is not self.working

    def has_other_than(self, used: Version) -> bool:
        return used is not self.newest or used is not self.working
