import { expect, it } from "vitest";
import { meantPath } from "../../../policies/access/meant-path.ts";

it.each([
  ["/admin/.*", "/admin/*"],
  ["/admin.+", "/admin*"],
  ["/admin$", "/admin"],
  ["/admin(/.*)", "/admin*"],
  ["/api/.*/admin", "/api/*/admin"],
  ["/api/v[0-9]+/admin", "/api/v*"],
  ["/api/(admin|debug)", "/api/*"],
  ["/admin|/debug", "*"],
  ["/admin/**", "/admin/*"],
  ["/admin/**/*", "/admin/*"],
  ["/api/**/admin", "/api/*admin"],
  ["/users/{id}/keys", "/users/*/keys"],
  ["/users/:id/keys", "/users/*/keys"],
  ["/%61dmin/caf%C3%A9", "/admin/café"],
  ["/my%20files/%ff", "/my*files/*"],
  ["/api//admin", "/api/admin"],
])("reads %s as %s, about which there is no doubt", (pattern, meant) => {
  expect(meantPath(pattern)).toBe(meant);
  expect(meantPath(meant)).toBe(meant);
});

it.each(["/.*", "*/.*", "*.php", "/c++/*", "/odata/$metadata", "/Products(1)", "/v1/jobs:cancel"])(
  "leaves %s as it is",
  (pattern) => {
    expect(meantPath(pattern)).toBe(pattern);
  },
);
