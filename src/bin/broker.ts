#!/usr/bin/env node
/** The build replaces this file by a bundle. The fault suite swaps single modules, so it starts broker-main.ts. */
import '../node/broker/broker-main.ts';
