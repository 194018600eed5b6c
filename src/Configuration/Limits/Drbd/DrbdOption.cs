namespace Membership.Settings.Drbd;

/// <summary>A DRBD option that has one safe value.</summary>
/// <param name="Default">The default of DRBD 8.4.</param>
public sealed record DrbdOption(string Section, string Name, string Safe, string Default)
{
    private static readonly DrbdOption[] Flushes = [new("disk", "disk-flushes", "yes", "yes"), new("disk", "md-flushes", "yes", "yes")];

    /// <summary>The options without whose safe value DRBD can lose an acknowledged write on any hardware.</summary>
    public static IReadOnlyList<DrbdOption> Required { get; } =
    [
        new("net", "protocol", "C", "C"),
        new("disk", "fencing", "resource-and-stonith", "dont-care"),
        new("net", "allow-two-primaries", "no", "no"),
        new("net", "on-congestion", "block", "block"),
        new("net", "after-sb-0pri", "disconnect", "disconnect"),
        new("net", "after-sb-1pri", "disconnect", "disconnect"),
        new("net", "after-sb-2pri", "disconnect", "disconnect"),
        new("options", "auto-promote", "no", "no"),
    ];

    /// <summary>The safe value as a line of DRBD's configuration.</summary>
    public string Line => $"{Section} {{ {Name} {Safe}; }}";

    /// <summary>The safe value as an argument of <c>drbdadm</c>, which overrides the configuration.</summary>
    public string Argument => $"--{Name}={Safe}";

    public bool IsSafe(string value) => Safe.Equals(value, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the options that switch off flushes although a volume may have a volatile write cache.</summary>
    /// <param name="findValues">Returns the values of an option.</param>
    public static List<DrbdOption> ListSkippedFlushes(Func<string, IEnumerable<string>> findValues, IReadOnlyList<DrbdVolume> volumes) =>
    [
        .. Flushes.Where(option => !findValues(option.Name).All(option.IsSafe) && volumes.Any(static each => each.MayHaveVolatileCache())),
    ];
}
