// Decodes a blurhash: a few cosine components of a picture, in base 83.

const DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz#$%*+,-.:;=?@[]^_{|}~";
/** The side of the canvas in pixels. The browser's smooth scaling does the rest. */
const SIDE = 16;

/** @type {(value: number) => number} */
const toLinear = (value) => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4);
/** @type {(value: number) => number} */
const toSrgb = (value) => (value <= 0.0031308 ? value * 12.92 : 1.055 * value ** (1 / 2.4) - 0.055);

/**
 * @param {string} hash
 * @returns {ImageData}
 */
export function decode(hash) {
  /** @type {(start: number, length: number) => number} */
  const number = (start, length) => [...hash.slice(start, start + length)].reduce((sum, digit) => sum * 83 + DIGITS.indexOf(digit), 0);
  const [columns, scale] = [(number(0, 1) % 9) + 1, (number(1, 1) + 1) / 166];
  const components = [[16, 8, 0].map((shift) => toLinear(((number(2, 4) >> shift) & 255) / 255))];
  for (let at = 6; at < hash.length; at += 2) {
    const signed = [361, 19, 1].map((unit) => ((Math.floor(number(at, 2) / unit) % 19) - 9) / 9);
    components.push(signed.map((value) => value * Math.abs(value) * scale));
  }
  /** @type {(frequency: number, position: number) => number} */
  const wave = (frequency, position) => Math.cos((Math.PI * frequency * (position + 0.5)) / SIDE);
  const image = new ImageData(SIDE, SIDE);
  for (let pixel = 0; pixel < SIDE * SIDE; pixel++) {
    const weights = components.map((_, at) => wave(at % columns, pixel % SIDE) * wave(Math.floor(at / columns), Math.floor(pixel / SIDE)));
    const colour = [0, 1, 2].map((channel) => components.reduce((sum, component, at) => sum + component[channel] * weights[at], 0));
    image.data.set([...colour.map((value) => 255 * toSrgb(value)), 255], 4 * pixel);
  }
  return image;
}
