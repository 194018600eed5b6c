namespace Membership.Import.Routers;

/// <summary>Looks up settings in the <c>global_defs</c> sections of a keepalived.conf.</summary>
internal static class KeepalivedGlobals
{
    /// <summary>Finds the setting that keepalived applies.</summary>
    /// <param name="lines">The top-level statements.</param>
    public static KeepalivedLine? Find(IEnumerable<KeepalivedLine> lines, string key) =>
        lines.Where(static line => line.Key == "global_defs").Select(section => section.FindLastChild(key))
            .LastOrDefault(static line => line is not null);

    /// <summary>Like <see cref="Find"/>, but also marks the setting as used.</summary>
    public static KeepalivedLine? Consume(IEnumerable<KeepalivedLine> lines, string key) => Find(lines, key)?.MarkUsed();

    /// <summary>Returns the interface of an instance, which may be the global default.</summary>
    public static string? ReadInterfaceName(IEnumerable<KeepalivedLine> lines, KeepalivedLine section) =>
        (section.ConsumeLastChild("interface") ?? Consume(lines, "default_interface"))?.Value;
}
