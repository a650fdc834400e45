#!/usr/bin/env node
require("../programs/corosync-doctor.cjs");
