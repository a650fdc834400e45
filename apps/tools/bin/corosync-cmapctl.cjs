#!/usr/bin/env node
require("../programs/corosync-cmapctl.cjs");
