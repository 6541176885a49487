// A user as a KMIP client: the signing certificates that identify it, and the objects of its space.

import { call } from "../../api/client.js";
import { collect, pages } from "../../api/pages.js";
import { route } from "../../app/router.js";
import { emptyState, mono, notice, panel, stateBadge, status } from "../../ui/content.js";
import { count, dateTime } from "../../ui/format.js";
import { lazy, loaded } from "../../ui/loading.js";
import { table } from "../../ui/table.js";

/** @param {User} user */
const certificates = ({ UserName }) =>
  collect(pages("iam:ListSigningCertificates", { UserName }, (page) => page.Certificates));

/** @param {User} user */
const spaceOf = ({ UserName, Tags }) => Tags?.find((tag) => tag.Key.toLowerCase() === "kmip:space")?.Value ?? UserName;

/** @param {User} user */
export function certificatesPanel(user) {
  const title = "KMIP certificates";
  const list = async () =>
    table(
      title,
      [
        ["Certificate ID", (row) => mono(row.CertificateId)],
        ["Status", (row) => stateBadge(row.Status)],
        ["Expires", (row) => expiry(row.CertificateBody), "nowrap"],
        ["SHA-256 fingerprint", (row) => lazy(fingerprint(row.CertificateBody))],
      ],
      await certificates(user),
      emptyState("No certificates"),
    );
  const description = `These signing certificates identify the user as a client of the KMIP space ${spaceOf(user)}.`;
  return panel({ title, description }, loaded(list));
}

/**
 * Returns the warning before the deletion of a user that is a KMIP client, or may be one.
 * @param {User} user
 */
export async function clientWarning(user) {
  const Space = spaceOf(user);
  const [own, page] = await Promise.all([
    certificates(user).catch(() => undefined),
    call("kmip:ListObjects", { Space }).catch(() => undefined),
  ]);
  if (own?.length === 0 && !page?.Objects.length) return undefined;
  const objects = page && `${page.NextMarker ? "at least " : ""}${count(page.Objects.length, "object")}`;
  return notice(
    "danger",
    page?.Objects.length ? "This user is a KMIP client" : "This user may be a KMIP client",
    `A database or other client with its certificate loses access to the space ${Space}. It can keep running with cached keys, and then fail at its next start.`,
    objects
      ? `The space has ${objects} in ${route().region}. No object is deleted.`
      : "Its objects could not be checked.",
  );
}

/** Returns the DER of the first certificate, with one character for each byte. @param {string} pem */
const decode = (pem) => atob(/BEGIN CERTIFICATE-+([^-]*)/.exec(pem)?.[1] ?? "");

/** @param {string} pem */
async function fingerprint(pem) {
  const der = Uint8Array.from(decode(pem), (character) => character.charCodeAt(0));
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", der));
  return mono(Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join(""));
}

/** RFC 5280 §4.1.2.5: the validity is two adjacent times, whose years have two digits until 2049. @param {string} pem */
function expiry(pem) {
  const found = /\d{12}Z\D\D(\d{2}|\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z/.exec(decode(pem));
  if (!found) return "Unknown";
  const [year, month, day, ...time] = found.slice(1);
  const end = `${year.padStart(4, "20")}-${month}-${day}T${time.join(":")}Z`;
  return Date.parse(end) < Date.now() ? status("danger", dateTime(end)) : dateTime(end);
}
