#!/usr/bin/env sh
//bin/sh -c :; exec node --single-threaded "$0" "$@"

// The line above is a command to the shell and a comment to Node. BusyBox has no `env -S` to pass the option with.
//
// The daemon runs at a high priority, and V8's own threads at a lower one, so they get no processor when the daemon is
// busy. The option, which V8 reads only at startup, makes it collect garbage and compile on the main thread. Without
// it, the main thread would spin until the other threads have done their part of a collection, and would run
// unoptimized code for minutes.
import "../programs/corosync.js";
