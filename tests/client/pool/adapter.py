"""The pool of one language, as a child process. README.md describes the lines that it reads and writes."""
import subprocess
from collections.abc import Sequence


class Adapter:
    def __init__(self, command: Sequence[str]) -> None:
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.trace: list[str] = []

    def send(self, now: int, *words: object) -> None:
        assert self._process.stdin
        line = " ".join(map(str, (now, *words)))
        self.trace.append(line)
        self._process.stdin.write(line + "\n")

    def ask(self, now: int, question: str, last: str) -> list[tuple[str, str]]:
        """Returns the first word and the rest of each line of the reply, which ends with a line that starts with `last`."""
        assert self._process.stdin and self._process.stdout
        self.send(now, question)
        self._process.stdin.flush()
        reply = []
        for line in self._process.stdout:
            self.trace.append("    " + line.rstrip())
            word, _, rest = line.rstrip().partition(" ")
            reply.append((word, rest))
            if word == last:
                return reply
        raise EOFError("the adapter has ended after these lines:\n" + "\n".join(self.trace[-10:]))

    def close(self) -> None:
        self._process.communicate()
