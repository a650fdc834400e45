/**
 * Calls back when a descriptor is ready, without reading from it.
 *
 * The callback must come from Node itself. An addon that calls JavaScript aborts the process if its thread is being
 * terminated, and Node terminates the worker threads at every exit, sometimes without running any `exit` listener.
 * That rules out `koffi.node.poll`.
 *
 * Node has no handle that only polls, so a `net.Socket` with an empty read buffer takes its place. Whenever the socket's
 * descriptor is readable, libuv finds no room to read into, reports ENOBUFS, and keeps polling. The socket is given an
 * epoll descriptor, which is readable whenever the watched descriptor has one of the wanted events.
 */
import { Socket } from "node:net";
import { koffi } from "../loaded-koffi.ts";
import { systemError } from "../system-error.ts";
import type { DatagramCalls } from "./linux-datagram-socket.ts";

/** EPOLL_CLOEXEC has the same value. */
const O_CLOEXEC = 0o2000000;
const EPOLL_CTL_ADD = 1;
const EPOLL_CTL_MOD = 3;
const EPOLLIN = 1;
const EPOLLOUT = 4;
const EPOLLERR = 8;
/** The size of `struct epoll_event` depends on the architecture, but its first word is always the events. */
const EVENT_WORDS = 4;

/** @throws what koffi throws when a call is missing */
export function descriptorWatch(library: ReturnType<typeof koffi.load>): DatagramCalls["watch"] {
  const createEpoll = library.func("epoll_create1", "int", ["int"]);
  const changeEpoll = library.func("epoll_ctl", "int", ["int", "int", "int", "void *"]);
  const readEpoll = library.func("epoll_wait", "int", ["int", "void *", "int", "int"]);
  const createPipe = library.func("pipe2", "int", ["void *", "int"]);
  const replace = library.func("dup3", "int", ["int", "int", "int"]);
  const close = library.func("close", "int", ["int"]);

  /** Returns a socket that owns a new epoll descriptor, and that descriptor. */
  function openEpoll(): { owner: Socket; epoll: number } {
    const created = check("epoll_create1", createEpoll(O_CLOEXEC));
    let owner: Socket | undefined;
    try {
      // Node refuses an epoll descriptor, so the socket gets a pipe, which is replaced before the event loop polls it.
      const ends = new Int32Array(2);
      check("pipe2", createPipe(ends, O_CLOEXEC));
      const [fd, writingEnd] = [ends[0]!, ends[1]!];
      close(writingEnd);
      const options = { fd, writable: false, onread: { buffer: new Uint8Array(0), callback: () => true } };
      owner = new Socket(options);
      return { owner, epoll: check("dup3", replace(created, fd, O_CLOEXEC)) };
    } catch (error) {
      owner?.destroy();
      throw error;
    } finally {
      close(created);
    }
  }

  return (descriptor, ready) => {
    const { owner, epoll } = openEpoll();
    const event = new Uint32Array(new ArrayBuffer(EVENT_WORDS * Uint32Array.BYTES_PER_ELEMENT));
    const want = (operation: number, events: number): void => {
      event[0] = events;
      check("epoll_ctl", changeEpoll(epoll, operation, descriptor, event));
    };
    try {
      want(EPOLL_CTL_ADD, EPOLLIN);
    } catch (error) {
      owner.destroy();
      throw error;
    }
    // This replaces Node's own handler, which would destroy the socket at ENOBUFS.
    Reflect.get(owner, "_handle").onread = (): void => {
      if (readEpoll(epoll, event, 1, 0) === 1) ready((event[0]! & EPOLLERR) !== 0);
    };
    return {
      writable: (wanted) => want(EPOLL_CTL_MOD, wanted ? EPOLLIN | EPOLLOUT : EPOLLIN),
      close: () => void owner.destroy(),
    };
  };
}

function check(call: string, result: number): number {
  if (result === -1) throw systemError(call, koffi.errno());
  return result;
}
