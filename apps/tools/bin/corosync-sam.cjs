#!/usr/bin/env node
require("../programs/corosync-sam.cjs");
