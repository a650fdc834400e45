#!/usr/bin/env node
require("../programs/corosync-blackbox.cjs");
