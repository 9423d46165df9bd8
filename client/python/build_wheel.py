"""Makes the wheel for `pip install`. The package is pure Python, so nothing else is needed, and pip fetches nothing."""
import base64
import hashlib
import tomllib
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    """What pip calls (PEP 517). Returns the name of the file."""
    project = tomllib.loads((HERE / "pyproject.toml").read_text())["project"]
    release = f"{project['name']}-{project['version']}"
    files = {f"lockd/{path.relative_to(HERE / 'lockd')}": path.read_bytes() for path in sorted((HERE / "lockd").rglob("*.*")) if path.is_file()}
    metadata = ["Metadata-Version: 2.1", f"Name: {project['name']}", f"Version: {project['version']}",
                f"Summary: {project['description']}", f"Requires-Python: {project['requires-python']}",
                *(f"Requires-Dist: {each}" for each in project["dependencies"])]
    files[f"{release}.dist-info/METADATA"] = _lines(metadata)
    files[f"{release}.dist-info/WHEEL"] = _lines(["Wheel-Version: 1.0", "Root-Is-Purelib: true", "Tag: py3-none-any"])
    record = f"{release}.dist-info/RECORD"
    files[record] = _lines([*(f"{name},{_digest(data)},{len(data)}" for name, data in files.items()), f"{record},,"])
    wheel = f"{release}-py3-none-any.whl"
    with zipfile.ZipFile(Path(wheel_directory, wheel), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return wheel


def _lines(lines: list[str]) -> bytes:
    return "".join(f"{line}\n" for line in lines).encode()


def _digest(data: bytes) -> str:
    return "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
