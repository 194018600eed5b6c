namespace Membership.Import.Routers;

/// <summary>An entry of keepalived's <c>track_script</c>, resolved to its <c>vrrp_script</c>.</summary>
/// <param name="Entry">The line in <c>track_script</c>.</param>
/// <param name="Section">The <c>vrrp_script</c> section that it names.</param>
/// <param name="Probe">The command and its weight.</param>
internal sealed record TrackedScript(KeepalivedLine Entry, KeepalivedLine Section, ImportedProbe Probe, ScriptSchedule Schedule);
