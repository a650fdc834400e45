#!/usr/bin/env -S node --single-threaded-gc
// The daemon runs at real-time priority, and V8's own threads at a lower one. This option makes V8 collect garbage on
// the main thread. Without it, the main thread would spin until the other threads have done their part, which never
// happens if it leaves them no CPU. V8 reads the option only at startup.
import "../dist/main.js";
