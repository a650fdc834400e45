#!/usr/bin/env node
require("../programs/corosync-keygen.cjs");
