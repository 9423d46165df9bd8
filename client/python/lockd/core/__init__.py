"""The protocol logic of the client. It reads no clock, socket or file, and starts no thread.

`machine.Machine` is the entry point. It takes operations, received bytes and the time, and fills an `Outputs` object.
"""
