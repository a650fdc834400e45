#!/usr/bin/env node
require("../programs/corosync-cpgtool.cjs");
