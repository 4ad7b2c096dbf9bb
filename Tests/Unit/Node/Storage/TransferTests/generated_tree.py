"""`make DIRECTORY SEED` fills a directory with a random tree. `describe DIRECTORY` prints all that a copy must keep."""

import hashlib
import os
import random
import stat
import struct
import sys

NAMES = [b"plain", b"a=b", b"%3D", b"%25", b"100%", b"two\nlines", b" ", b"\xe9", b"\xc3\xa9", b"e\xcc\x81", b"n" * 110]
TIMES = [0, 1, -86_400_250_000_000, 1_500_000_000_123_456_789, 4_000_000_000_000_000_000]
NO_ID = 0xFFFFFFFF


def acl():
    # GNU tar writes the ids that the host knows, such as 1, as names.
    users = [(2, user) for user in sorted(random.sample([1, 4321, 70_000, 3_000_000_000], 2))]
    entries = [*users, (4, NO_ID), (8, random.choice([1, 5432])), (16, NO_ID), (32, NO_ID)]
    version_and_owner = struct.pack("<IHHI", 2, 1, 7, NO_ID)
    return version_and_owner + b"".join(struct.pack("<HHI", tag, random.randrange(8), who) for tag, who in entries)


def add_metadata(path):
    mode = os.lstat(path).st_mode
    if os.geteuid() == 0:
        os.lchown(path, random.choice([0, 70, 3_000_000]), random.choice([0, 70]))
    if stat.S_ISREG(mode) or stat.S_ISDIR(mode):
        for name in random.sample(NAMES, random.randrange(4)):
            os.setxattr(path, b"user." + name, random.randbytes(random.choice([0, 1, 40])))
    if not stat.S_ISLNK(mode):
        os.chmod(path, random.randrange(0o10000) | 0o700)
        if random.random() < 0.3:
            os.setxattr(path, "system.posix_acl_access", acl())
    if stat.S_ISDIR(mode) and random.random() < 0.3:
        os.setxattr(path, "system.posix_acl_default", acl())
    os.utime(path, ns=(0, random.choice(TIMES)), follow_symlinks=False)


def make():
    directories = [b".", b"." + b"/x" * 260, b"." + (b"/" + b"y" * 255) * 13]
    for path in directories[1:]:
        os.makedirs(path)

    linkable = []
    pipes = []
    for number in range(50):
        path = b"%s/%d%s" % (random.choice(directories), number, random.choice(NAMES))
        kind = random.choice(["directory", "file", "file", "symbolic link", "hard link", "pipe"])
        if kind == "directory":
            os.mkdir(path)
            directories.append(path)
        elif kind == "pipe":
            os.mkfifo(path)
            pipes.append(path)
        elif kind == "hard link" and linkable:
            os.link(random.choice(linkable), path, follow_symlinks=False)
        elif kind == "symbolic link":
            os.symlink(random.choice(directories + NAMES), path)
            linkable.append(path)
        else:
            with open(path, "wb") as file:
                for _ in range(random.randrange(4)):
                    file.write(random.randbytes(random.randrange(5000)))
                    file.seek(random.choice([0, 100_000]), os.SEEK_CUR)
                file.truncate()
            linkable.append(path)

    # This comes last, so that some files lack the ACL that their directory hands on.
    for path in linkable + pipes + directories:
        add_metadata(path)


def describe(path, first_paths):
    status = os.lstat(path)
    content = b""
    if stat.S_ISLNK(status.st_mode):
        content = os.readlink(path)
    elif stat.S_ISREG(status.st_mode):
        with open(path, "rb") as file:
            content = file.read()

    first_path = first_paths.setdefault(status.st_ino, path)
    digest = hashlib.sha256(b"\0".join([path, first_path, content])).hexdigest()[:16]
    names = sorted(os.listxattr(path, follow_symlinks=False))
    attributes = [(os.fsencode(name), os.getxattr(path, name, follow_symlinks=False).hex()) for name in names]
    print(path[-30:], digest, oct(status.st_mode), status.st_uid, status.st_gid, status.st_mtime_ns, attributes)

    if stat.S_ISDIR(status.st_mode):
        for name in sorted(os.listdir(path)):
            describe(path + b"/" + name, first_paths)


os.chdir(sys.argv[2])
if sys.argv[1] == "make":
    random.seed(int(sys.argv[3]))
    make()
else:
    describe(b".", {})
