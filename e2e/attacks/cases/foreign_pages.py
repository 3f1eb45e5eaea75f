"""A page of another site has a browser call a broker on loopback: it sends and reads messages, deletes queues, and learns their names."""

import http.client

# What a browser sends for a form, for an image, and for a name of the attacker that leads to loopback.
BROWSERS = [{"Origin": "http://evil.example"}, {"Sec-Fetch-Site": "cross-site"}, {"Host": "evil.example"}]


def get(address, path, headers):
    connection = http.client.HTTPConnection(address, timeout=20)
    connection.request("GET", path, headers=headers)
    return connection.getresponse().read().decode()


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="orders")
    client.must("SendMessage", queueName="orders", msgBody="secret")
    for headers in BROWSERS:
        for action in ["SendMessage&msgBody=forged", "ReceiveMessage", "DeleteQueue"]:
            answer = get(broker.address("client"), f"/v2/index.php?queueName=orders&Action={action}", headers)
            assert '"code":0' not in answer, f"{headers}: {answer}"
    for path in ["/metrics", "/api/v1/queues"]:
        assert "orders" in get(broker.address("admin"), path, {})
        for headers in BROWSERS:
            assert "orders" not in get(broker.address("admin"), path, headers), f"{headers}: {path} tells names"
    assert client.must("GetQueueAttributes", queueName="orders")["activeMsgNum"] == 1
