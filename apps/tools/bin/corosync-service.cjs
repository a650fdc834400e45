#!/usr/bin/env node
require("../programs/corosync-service.cjs");
