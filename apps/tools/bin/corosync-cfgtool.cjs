#!/usr/bin/env node
require("../programs/corosync-cfgtool.cjs");
