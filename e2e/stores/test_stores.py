"""Backups in real object stores, checked with the clouds' SDKs and the `age` program."""

import subprocess

MARKER = "confidential"


def fill(sqs, bodies):
    queue = sqs.create_queue(QueueName="orders")["QueueUrl"]
    for body in bodies:
        sqs.send_message(QueueUrl=queue, MessageBody=body)


def receive_all(sqs):
    queue, bodies = sqs.get_queue_url(QueueName="orders")["QueueUrl"], []
    while messages := sqs.receive_message(QueueUrl=queue, VisibilityTimeout=3600).get("Messages"):
        bodies += [message["Body"] for message in messages]
    return sorted(bodies)


def new_key(file):
    subprocess.check_call(["age-keygen", "-o", file])
    return subprocess.check_output(["age-keygen", "-y", file], text=True).strip()


def test_a_folder_is_pruned_and_its_newest_backup_of_two_parts_is_restored(store, tool, start_broker):
    admin, sqs = start_broker("old")
    folder = "shop/new orders+é/"
    backup = ["backup", "--from", admin, "--to", f"{store.root}/{folder}", "--keep=2"]
    store.write(f"{folder}notes", b"not a backup")
    tool(*backup)
    tool(*backup)
    _, second, notes = store.keys(folder)
    bodies = [f"{number:02}" * 100_000 for number in range(90)]
    fill(sqs, bodies)
    tool(*backup)
    older, newest, other = store.keys(folder)
    assert (older, other) == (second, notes)
    assert len(store.read(newest)) > 16 << 20
    tool("restore", "--from", f"{store.root}/{folder}", "--data-dir=new")
    assert receive_all(start_broker("new")[1]) == bodies


def test_a_fixed_name_keeps_what_is_no_backup_of_the_cluster(store, tool, start_broker):
    first, second = (["backup", "--from", start_broker(name)[0], "--to", f"{store.root}/fixed/it"] for name in "ab")
    store.write("fixed/it", b"notes")
    assert "is kept as" in tool(*first)
    assert "warning" not in tool(*first)
    of_first = store.read("fixed/it")
    assert "another cluster" in tool(*second)
    assert [store.read(key) for key in store.keys("fixed/it.kept-")] == [b"notes", of_first]


def test_a_wrong_access_key_costs_no_backup(store, tool, start_broker):
    backup = ["backup", "--from", start_broker("old")[0], "--to", f"{store.root}/", "--keep=1"]
    tool(*backup)
    before = store.keys("")
    assert "403 Forbidden" in tool(*backup, code=1, **{store.secret_variable: "d3Jvbmc="})
    assert store.keys("") == before
    assert "404 Not Found" in tool("restore", "--from", f"{store.root}/missing", "--data-dir=new", code=1)
    tool("restore", "--from", f"{store.root}/", "--data-dir=new")


def test_age_and_the_broker_read_each_others_files(store, tool, start_broker, tmp_path):
    admin, sqs = start_broker("old")
    bodies = [MARKER * 20_000]
    fill(sqs, bodies)
    first, second = tmp_path / "first.key", tmp_path / "second.key"
    tool("backup", "--from", admin, "--to", f"{store.root}/age/ours", "--encrypt-to", new_key(first))
    ours = store.read("age/ours")
    plain = subprocess.check_output(["age", "--decrypt", "--identity", first], input=ours)
    assert MARKER.encode() in plain and MARKER.encode() not in ours

    theirs = subprocess.check_output(["age", "--recipient", new_key(second)], input=plain)
    store.write("age/theirs", theirs)
    store.write("age/cut", theirs[:-100])

    def restore(name, key, code):
        return tool("restore", "--from", f"{store.root}/age/{name}", "--data-dir=new", "--decrypt-with", key, code=code)

    assert "encrypted to other keys" in restore("theirs", first, code=1)
    assert "damaged or cut off" in restore("cut", second, code=1)
    (tmp_path / "both.key").write_text(first.read_text() + second.read_text())
    restore("theirs", "both.key", code=0)
    assert receive_all(start_broker("new")[1]) == bodies
