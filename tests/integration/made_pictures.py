"""Small pictures in many forms, each with the pixels that a viewer shows."""

import io
import struct
import zlib

import numpy as np
from PIL import Image, ImageOps

WIDTH, HEIGHT = 19, 6  # rows need padding, and tiles of 16 stick out
ORIENTATION = 0x112


def noise(*channels, most=255):
    random = np.random.default_rng([most, *channels])
    return random.integers(0, most + 1, (HEIGHT, WIDTH, *channels)).astype(np.uint8 if most < 256 else np.uint16)


def saved(picture, kind, **options):
    file = io.BytesIO()
    (picture if isinstance(picture, Image.Image) else Image.fromarray(picture)).save(file, kind, **options)
    return file.getvalue()


def decoded(content):
    return np.asarray(ImageOps.exif_transpose(Image.open(io.BytesIO(content))).convert("RGB"))


def on_white(pixels):
    white = int(np.iinfo(pixels.dtype).max)
    colours, alpha = pixels[..., :-1].astype(float), pixels[..., -1:] / white
    return np.rint(colours * alpha + white * (1 - alpha)).astype(pixels.dtype)


def pnm(pixels, most=None):
    most = most or np.iinfo(pixels.dtype).max
    kind = 6 if pixels.shape[2:] == (3,) else 5
    head = f"P{kind}\n# made\n{pixels.shape[1]} {pixels.shape[0]}\n{most}\n".encode()
    return head + pixels.astype(">u2" if most > 255 else "u1").tobytes()


def png(rows, bits, kind, interlaced=False):
    def chunk(name, content):
        return struct.pack(">I", len(content)) + name + content + struct.pack(">I", zlib.crc32(name + content))

    passes = [rows]
    if interlaced:
        passes = [rows[y::down, x::across] for x, y, across, down in (
            (0, 0, 8, 8), (4, 0, 8, 8), (0, 4, 4, 8), (2, 0, 4, 4), (0, 2, 2, 4), (1, 0, 2, 2), (0, 1, 1, 2))]
    lines = b"".join(b"\0" + row.astype(f">u{bits // 8}").tobytes() for one in passes for row in one)
    head = struct.pack(">IIBBBBB", WIDTH, HEIGHT, bits, kind, 0, 0, interlaced)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", zlib.compress(lines)) + chunk(b"IEND", b"")


def tiff(pixels, model, order="<", planes=False, tiles=False, extra=None):
    height, width, channels = pixels.shape
    blocks = [pixels[..., [i]] for i in range(channels)] if planes else [pixels]
    if tiles:
        blocks = [np.pad(block, ((0, 16 - height), (0, 32 - width), (0, 0)))[:, x:x + 16]
                  for block in blocks for x in (0, 16)]
    else:
        blocks = [block[y:y + 4] for block in blocks for y in range(0, height, 4)]
    blocks = [block.astype(block.dtype.newbyteorder(order)).tobytes() for block in blocks]
    sizes = [len(block) for block in blocks]
    starts = [8 + sum(sizes[:i]) for i in range(len(sizes))]
    tags = {256: [width], 257: [height], 258: [8 * pixels.itemsize], 262: [model], 277: [channels], 284: [1 + planes]}
    tags |= {322: [16], 323: [16], 324: starts, 325: sizes} if tiles else {273: starts, 278: [4], 279: sizes}
    if extra is not None:
        tags[338] = [extra]
    body, entries = b"".join(blocks), b""
    for tag, values in sorted(tags.items()):
        entries += struct.pack(order + "HHII", tag, 4, len(values), values[0] if len(values) == 1 else 8 + len(body))
        if len(values) > 1:
            body += struct.pack(f"{order}{len(values)}I", *values)
    return ((b"II" if order == "<" else b"MM") + struct.pack(order + "HI", 42, 8 + len(body)) + body
            + struct.pack(order + "H", len(tags)) + entries + bytes(4))


def bmp(rows, bits, height=HEIGHT, coding=0, table=b"", header=40):
    body = rows if isinstance(rows, bytes) else b"".join(row.tobytes() + bytes(-row.nbytes % 4) for row in rows)
    info = struct.pack("<IiiHHII16x", header, WIDTH, height, 1, bits, coding, len(body)) + table
    return b"BM" + struct.pack("<III", 14 + len(info) + len(body), 0, 14 + len(info)) + info + body


def turned():
    """Every orientation in every format that has one."""
    colour = noise(3)
    stored = {1: colour, 2: colour[:, ::-1], 3: colour[::-1, ::-1], 4: colour[::-1], 5: colour.swapaxes(0, 1),
              6: np.rot90(colour), 7: colour[::-1, ::-1].swapaxes(0, 1), 8: np.rot90(colour, -1)}
    for number, pixels in stored.items():
        exif = {order: b"Exif\0\0" + mark + struct.pack(order + "HIHHHIHHI", 42, 8, 1, ORIENTATION, 3, 1, number, 0, 0)
                for order, mark in (("<", b"II"), (">", b"MM"))}
        for name, order in (("little", "<"), ("big", ">")):
            content = saved(pixels, "JPEG", exif=exif[order])
            yield f"turned{number}_{name}.jpg", content, decoded(content)
        yield f"turned{number}.png", saved(pixels, "PNG", exif=exif["<"]), colour
        yield f"turned{number}.webp", saved(pixels, "WEBP", lossless=True, exif=exif[">"]), colour
        yield f"turned{number}.tif", saved(pixels, "TIFF", tiffinfo={ORIENTATION: number}), colour
        inks = Image.fromarray(pixels).convert("CMYK")
        yield f"turned{number}_cmyk.tif", saved(inks, "TIFF", tiffinfo={ORIENTATION: number}), colour


def bitmaps():
    colour, alpha, indices = noise(3), noise(4), noise(most=15)
    palette = noise(4).reshape(-1, 4)[:16]
    yield "from_the_top.bmp", bmp(colour[..., ::-1], 24, -HEIGHT), colour
    masks = struct.pack("<4I", 0xFF, 0xFF00, 0xFF0000, 0xFF000000)
    yield "alpha.bmp", bmp(alpha[::-1], 32, coding=3, table=masks, header=56), on_white(alpha)
    yield "unused_alpha.bmp", bmp(alpha[::-1], 32), alpha[..., 2::-1]
    five = noise(3, most=31).astype("<u2")
    yield "16.bmp", bmp((five @ np.array([1024, 32, 1], "<u2"))[::-1], 16), (five * 8 + five // 4).astype(np.uint8)
    indices[:, :4] = indices[:, :1]
    runs = b"".join(bytes([4, row[0], 0, 15, *row[4:], 0, 0, 0]) for row in indices[::-1])[:-1] + b"\1"
    yield "runs8.bmp", bmp(runs, 8, coding=1, table=palette.tobytes()), palette[indices][..., 2::-1]
    pairs = np.pad(indices, ((0, 0), (0, 1))).reshape(HEIGHT, -1, 2) @ np.array([16, 1], np.uint8)
    runs = b"".join(bytes([4, row[0], 0, 15, *row[2:], 0, 0]) for row in pairs[::-1])[:-1] + b"\1"
    yield "runs4.bmp", bmp(runs, 4, coding=2, table=palette.tobytes()), palette[indices][..., 2::-1]
    yield "4.bmp", bmp(pairs[::-1], 4, table=palette.tobytes()), palette[indices][..., 2::-1]


def of_8_bits():
    """Yields name, content and pixels."""
    grey, colour, alpha, black = noise(), noise(3), noise(4), noise(most=1)
    mapped = Image.fromarray(colour).quantize(16)
    shown = np.asarray(mapped.convert("RGB"))
    for ending, kind, options in (("png", "PNG", {}), ("bmp", "BMP", {}), ("tga", "TGA", {}), ("tif", "TIFF", {}),
                                  ("packed.tga", "TGA", {"rle": True}),
                                  ("lzw.tif", "TIFF", {"compression": "tiff_lzw"})):
        yield f"a_grey.{ending}", saved(grey, kind, **options), grey
        yield f"colour.{ending}", saved(colour, kind, **options), colour
        yield f"palette.{ending}", saved(mapped, kind, **options), shown
        if kind != "BMP":
            yield f"alpha.{ending}", saved(alpha, kind, **options), on_white(alpha)
            yield f"grey_alpha.{ending}", saved(noise(2), kind, **options), on_white(noise(2))
    for ending, kind, options in (("png", "PNG", {}), ("bmp", "BMP", {}), ("pbm", "PPM", {}),
                                  ("tif", "TIFF", {"compression": "group4"})):
        yield f"black.{ending}", saved(black > 0, kind, **options), black * 255
    for kind in ("PNG", "GIF"):
        clear = np.where(np.asarray(mapped)[..., None] == 3, np.uint8(255), shown)
        yield f"clear.{kind}", saved(mapped, kind, transparency=3, optimize=False), clear
    yield "palette.gif", saved(mapped, "GIF"), shown
    yield "interlaced.png", png(colour, 8, 2, interlaced=True), colour
    yield "colour.webp", saved(colour, "WEBP", lossless=True), colour
    yield "alpha.webp", saved(alpha, "WEBP", lossless=True), on_white(alpha)
    yield "planes.tif", tiff(colour, 2, planes=True), colour
    yield "tiles.tif", tiff(colour, 2, tiles=True), colour
    yield "padded.tif", tiff(alpha, 2, extra=0), alpha[..., :3]
    yield "white_is_0.tif", tiff(grey[..., None], 0), 255 - grey
    yield "of_15.pgm", pnm(noise(most=15), 15), noise(most=15) * 17
    yield "text.ppm", f"P3 {WIDTH} {HEIGHT} 255\n{' '.join(map(str, colour.flat))}\n".encode(), colour
    yield "twin_of_16_bits.pgm", pnm(grey.astype(np.uint16) * 257), grey
    yield "png_without_ending", saved(colour, "PNG"), colour
    yield "png_as.jpg", saved(colour, "PNG"), colour
    inks = Image.fromarray(np.dstack([colour, black * 255]), "CMYK")
    for name, content in (("grey.jpg", saved(grey, "JPEG")), ("colour.jfif", saved(colour, "JPEG")),
                          ("progressive.jpg", saved(colour, "JPEG", progressive=True)),
                          ("cmyk.jpg", saved(inks, "JPEG", quality=100)), ("lossy.webp", saved(colour, "WEBP")),
                          ("jpeg.tif", saved(colour, "TIFF", compression="jpeg"))):
        yield name, content, decoded(content)
    yield from bitmaps()
    yield from turned()


def of_16_bits():
    grey, colour, alpha = noise(1, most=65535), noise(3, most=65535), noise(4, most=65535)
    yield "deep_grey.png", png(grey, 16, 0), grey
    yield "deep_colour.png", png(colour, 16, 2), colour
    yield "deep_alpha.png", png(alpha, 16, 6), on_white(alpha)
    yield "deep_grey.pgm", pnm(grey), grey
    yield "deep_of_1023.ppm", pnm(noise(3, most=1023), 1023), np.rint(noise(3, most=1023) / 1023 * 65535).astype("u2")
    yield "deep_big.tif", tiff(grey, 1, order=">"), grey
    yield "deep_tiled_planes.tif", tiff(alpha, 2, planes=True, tiles=True, extra=2), on_white(alpha)


def as_floats(pixels):
    """Channel by channel, from 0 to 1, in colour."""
    floats = np.atleast_3d(pixels).astype(np.float32) / np.float32(np.iinfo(pixels.dtype).max)
    return np.broadcast_to(floats, (*floats.shape[:2], 3)).transpose(2, 0, 1)
