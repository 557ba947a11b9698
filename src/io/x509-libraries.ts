/** All that we use of `@peculiar/x509` and the packages below it. The build makes one file of it (ADR-1). */
import 'reflect-metadata';

export { AsnConvert, AsnParser } from '@peculiar/asn1-schema';
export * as asn from '@peculiar/asn1-x509';
export * as x509 from '@peculiar/x509';
export { BaseBlock, fromBER, Integer, Sequence } from 'asn1js';
