"""The decoder of questions and answers under libFuzzer. It needs Atheris; the arguments are libFuzzer's."""

import sys

import atheris

with atheris.instrument_imports(include=["gossamer"]):
    from gossamer import RunError, payloads


def read(data):
    try:
        value = payloads.loads(data, "the input")
    except RunError:
        return
    written = payloads.dumps(value, "the value")
    assert payloads.dumps(payloads.loads(written, "the copy"), "the value") == written


def one_input(data):
    """A header and the arrays' bytes, divided by a zero. Few mutations would keep a length right."""
    header, _, rest = data.partition(b"\0")
    read(len(header).to_bytes(4, "little") + header + rest)
    read(data)


atheris.Setup(sys.argv, one_input)
atheris.Fuzz()
