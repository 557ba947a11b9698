#!/usr/bin/env node
import { runBroker } from '../node/broker/broker-process.ts';
import { runFront } from '../node/broker/fronts/front-process.ts';
import { AS_FRONT } from '../node/broker/fronts/messages.ts';
import { exitWith } from '../node/process/exit.ts';

const isFront = process.argv[2] === AS_FRONT && process.send !== undefined;
(isFront ? runFront() : runBroker()).catch(exitWith);
