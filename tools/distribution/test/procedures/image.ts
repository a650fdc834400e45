import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { buildDistribution } from "../build-distribution.ts";
import { MachineCopy } from "../machine-copy.ts";

/** What the hosts can install, without a network. */
const PACKAGES =
  "pacemaker pacemaker-cli-utils resource-agents sbd corosync-qdevice corosync-qnetd openssh-server";

const PREPARE = `
export DEBIAN_FRONTEND=noninteractive
rm -f /var/lib/man-db/auto-update /etc/apt/apt.conf.d/docker-clean
echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/99test
apt-get purge corosync pacemaker sbd corosync-qdevice corosync-qnetd
rm -rf /etc/corosync /root/.ssh

apt-get install openssh-server
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts

# A pipe has no timeout to set (-T), and the hosts have no real-time scheduling (-R).
mkdir /etc/systemd/system/sbd.service.d
cat >/etc/systemd/system/sbd.service.d/test.conf <<'END'
[Service]
ExecStart=
ExecStart=/usr/sbin/sbd -R -T -p /run/sbd.pid watch
END
`;

/**
 * The disk of a newly installed host: this machine without cluster software. Our package is in /root, apt has
 * Debian's packages in its cache, and root can log in to the other hosts with ssh.
 */
export class Image implements Disposable {
  /** A tmpfs with the image and all its copies. */
  readonly #folder = mkdtempSync(join(tmpdir(), "host-disks-"));
  readonly #disk = join(this.#folder, "image");

  private constructor() {
    execFileSync("mount", ["-t", "tmpfs", "disks", this.#folder]);
  }

  static async make(): Promise<Image> {
    const image = new Image();
    try {
      await image.#fill();
    } catch (error) {
      image[Symbol.dispose]();
      throw error;
    }
    return image;
  }

  async #fill(): Promise<void> {
    const files = join(this.#disk, "upper");
    const cache = join(files, "var/cache/apt/archives");
    mkdirSync(cache, { recursive: true });
    const download = `install --download-only --reinstall --yes --no-install-recommends ${PACKAGES}`.split(
      " ",
    );
    const options = ["-o", `Dir::Cache::archives=${cache}`, "-o", "Debug::NoLocking=1"];
    execFileSync("apt-get", [...download, ...options], { stdio: "pipe" });

    const { folder, debianPackage } = await buildDistribution(true);
    mkdirSync(join(files, "root"));
    copyFileSync(debianPackage!, join(files, "root", basename(debianPackage!)));
    rmSync(folder, { recursive: true });

    const machine = await MachineCopy.startWithSystemd("image", "/", { disk: this.#disk });
    try {
      machine.run(["sh", "-ec", PREPARE]);
    } finally {
      await machine.end();
    }
  }

  /** Returns a new disk for `MachineCopy`. */
  copy(): string {
    const disk = mkdtempSync(join(this.#folder, "disk-"));
    execFileSync("cp", ["--archive", join(this.#disk, "upper"), disk]);
    return disk;
  }

  [Symbol.dispose](): void {
    execFileSync("umount", [this.#folder]);
    rmdirSync(this.#folder);
  }
}
