export function aimLine(isMet: boolean, text: string): string {
  return `${isMet ? 'met   ' : 'missed'} ${text}`;
}
