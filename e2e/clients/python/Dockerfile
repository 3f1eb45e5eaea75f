# The load program with the SDK, to run inside a kind cluster.
FROM docker.io/library/python:3.15-slim
WORKDIR /client
COPY requirements.txt load.py ./
RUN pip install --no-cache-dir --requirement requirements.txt
USER 65532:65532
# The SDK opens its log in the working directory.
WORKDIR /tmp
