/** The processors for which there is a .deb and an .rpm, by Node's name, with their names in these formats. */
export const ARCHITECTURES = {
  x64: { debian: "amd64", rpm: "x86_64" },
  arm64: { debian: "arm64", rpm: "aarch64" },
} as const;

export type Architecture = keyof typeof ARCHITECTURES;

/** @throws Error when there are no packages for that processor */
export function parseArchitecture(name: string): Architecture {
  if (Object.hasOwn(ARCHITECTURES, name)) return name as Architecture;
  throw new Error(`No Node is pinned for ${name} processors. Use --arch x64, --arch arm64 or --npm-only.`);
}
