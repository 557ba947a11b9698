#!/usr/bin/env node
import { runNameServer } from '../node/namesrv/namesrv-process.ts';
import { exitWith } from '../node/process/exit.ts';

runNameServer().catch(exitWith);
