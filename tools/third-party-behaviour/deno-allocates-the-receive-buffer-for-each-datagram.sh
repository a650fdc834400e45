#!/bin/bash
# Shown: in Deno, setRecvBufferSize(1048576) on a socket of node:dgram leaves the kernel's buffer as it was, although
# getRecvBufferSize then returns 2097152. Each received datagram of 100 bytes lies in an ArrayBuffer of that size, so a
# larger value makes receiving slower: about 2 ms a datagram with 8 MiB, against 0.08 ms without the call.
# Expected: the call sets SO_RCVBUF, as in Node, and has no effect on the datagrams.
# Version: Deno 2.9.6 on Linux, from its npm package. Source: seen here.
set -eu
folder=$(mktemp -d); trap 'rm -rf "$folder"' EXIT
cd "$folder"
command -v ss > /dev/null || { echo "needs ss, of iproute2" >&2; exit 2; }
npm install --prefix . --ignore-scripts --no-audit --no-fund deno@2.9.6 > /dev/null || { echo "cannot install deno" >&2; exit 2; }
deno=$(ls node_modules/@deno/*/deno | head -n 1)
export DENO_DIR="$folder/cache" DENO_NO_UPDATE_CHECK=1 NO_COLOR=1
"$deno" --version | head -n 1

cat > receive.mjs <<'END'
import { execSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";

const socket = createSocket("udp4").bind(0, "127.0.0.1");
await once(socket, "listening");
const { port } = socket.address();
const inKernel = () => /rb(\d+)/.exec(execSync(`ss -uamn sport = :${port}`))[1];
const before = inKernel();
socket.setRecvBufferSize(1048576);
let datagram;
// The buffer for the first one may have been allocated before the call.
for (let i = 0; i < 2; i++) {
  socket.send(new Uint8Array(100), port, "127.0.0.1");
  [datagram] = await once(socket, "message");
}
const kernel = inKernel() === before ? "unchanged" : "changed";
console.log(`kernel ${kernel}, reported ${socket.getRecvBufferSize()}, ${datagram.length} bytes in ${datagram.buffer.byteLength}`);
socket.close();
END
seen=$(timeout 60 "$deno" run --allow-all --no-lock receive.mjs)
echo "  $seen"
[ "$seen" = "kernel unchanged, reported 2097152, 100 bytes in 2097152" ] || { echo "NOT AS STATED" >&2; exit 1; }
echo "AS STATED"
