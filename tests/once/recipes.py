"""Reads the guides' recipes for schedulers, and builds programs around them. client/java/build.sh must have built its jar."""
import os
import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GO_MODULE = f"""module app
go 1.19
require lockd v0.0.0
require google.golang.org/protobuf v1.28.1
require github.com/robfig/cron/v3 v3.0.1
replace lockd => "{ROOT}/client/go"
replace google.golang.org/protobuf => /usr/share/gocode/src/google.golang.org/protobuf
replace github.com/robfig/cron/v3 => /usr/share/gocode/src/github.com/robfig/cron
"""
JAVA_IMPORTS = """import java.time.*; import java.time.format.*; import java.util.*; import lockd.*; import org.quartz.*;
import org.springframework.scheduling.annotation.*;
"""
JARS = ("quartz2", "slf4j-api", "slf4j-nop", "commons-logging", "aopalliance",
        *(f"spring3-{name}" for name in ("aop", "beans", "context", "core")))
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
        ":".join([f"{ROOT}/build/java/lockd-client.jar", *(f"/usr/share/java/{name}.jar" for name in JARS)])]


def recipe(language, fence=None):
    section = re.search(r"(?s)## Scheduled jobs\n(.*?)(\n## |$)", (ROOT / f"docs/{language}.md").read_text())[1]
    return "".join(re.findall(rf"(?s)```{fence or language}\n(.*?)```", section))


def replaced(text, *pairs):
    for old, new in pairs:
        assert old in text, f"the recipe no longer contains {old}"
        text = text.replace(old, new)
    return text


def nested(java):
    """Turns top-level classes into static members."""
    return re.sub(r"(?m)^(public )?class", r"\1static class", java)


def build_go(folder, source):
    (folder / "go.mod").write_text(GO_MODULE)
    (folder / "main.go").write_text(source)
    offline = {"GOPROXY": "off", "GOWORK": "off", "GOFLAGS": "-buildvcs=false", "GOPATH": f"{ROOT}/build/go/path"}
    cache = {} if os.environ.get("HOME") else {"GOCACHE": f"{ROOT}/build/go/cache"}
    subprocess.run(["go", "build", "."], cwd=folder, env=cache | os.environ | offline, check=True)
    return folder / "app"
