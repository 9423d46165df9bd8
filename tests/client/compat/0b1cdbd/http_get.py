"""usage: http_get.py PORT TARGET STATUS [CONTENT_TYPE]

Requests TARGET from this port of loopback and prints the body. Fails if the status or the content type differs.
"""
import http.client
import sys

port, target, status, *content_type = sys.argv[1:]
connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=30)
connection.request("GET", target)
response = connection.getresponse()
sys.stdout.buffer.write(response.read())
if response.status != int(status) or not response.getheader("Content-Type", "").startswith("".join(content_type)):
    sys.exit(f"{target}: {response.status} {response.getheader('Content-Type')}")
