#!/usr/bin/env node
require("../programs/code-cache.cjs").run("corosync-cmapctl");
