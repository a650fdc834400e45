#!/usr/bin/env node
require("../programs/corosync-exporter.cjs");
