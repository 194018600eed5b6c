namespace Membership.Import.Routers;

/// <summary>An entry of keepalived's <c>track_script</c>, resolved to its <c>vrrp_script</c>.</summary>
/// <param name="Entry">The line in <c>track_script</c>.</param>
/// <param name="Section">The <c>vrrp_script</c> section that it names.</param>
/// <param name="Command">The program's absolute path, followed by its arguments.</param>
internal sealed record TrackedScript(KeepalivedLine Entry, KeepalivedLine Section, IReadOnlyList<string> Command)
{
    /// <summary>Whether a failure only changes the node's priority. The weight of the entry overrides that of the section.</summary>
    public bool HasWeight =>
        (Entry.Words.SkipWhile(static word => word != "weight").Skip(1).FirstOrDefault() ?? Section.ConsumeLastChild("weight")?.Value)
        is { } weight && weight.Any(static digit => digit is >= '1' and <= '9');
}
