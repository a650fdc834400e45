#!/usr/bin/env node
require("../programs/corosync-quorumtool.cjs");
