using System.Globalization;

namespace Membership.Keeper.Drbd;

/// <summary>The reason for which DRBD drops a connection during the handshake.</summary>
internal enum DrbdRefusalKind
{
    /// <summary>Anything but the data, such as network options that differ.</summary>
    Other,

    /// <summary>Both copies have changed since they were last equal.</summary>
    SplitBrain,

    /// <summary>The copies have never been equal.</summary>
    UnrelatedData,
}

/// <summary>Why DRBD refuses its peer. Only the kernel log has the reason.</summary>
internal sealed record DrbdRefusal(DrbdRefusalKind Kind, string Text)
{
    /// <summary>Errors that follow any loss of a connection.</summary>
    private static readonly string[] Consequences =
        ["error receiving", "shut down by peer", "sock_", "short ", "PingAck", "fence-peer", "Wrong magic"];

    public bool IsAboutData => Kind != DrbdRefusalKind.Other;

    /// <summary>Returns the refusal of the last connection, or null if the log shows that there was none.</summary>
    /// <param name="log">The output of <c>dmesg --raw</c>.</param>
    public static DrbdRefusal? Find(string log, string resource, IEnumerable<int> minors)
    {
        string[] sources =
            [$" drbd {resource}: ", .. minors.Select(static minor => string.Create(CultureInfo.InvariantCulture, $" drbd{minor}: "))];
        var lines = log.Split('\n').Where(line => ContainsAny(line, sources)).ToList();
        var start = lines.FindLastIndex(static line => ContainsAny(line, "conn( StandAlone -> Unconnected )"));
        if (start < 0) return new(DrbdRefusalKind.Other, "DRBD drops its connection again and again; see the kernel log");
        var errors = lines[start..].FindAll(static line => line is ['<', <= '3', '>', ..] && !ContainsAny(line, Consequences));
        if (errors.Exists(static line => ContainsAny(line, "Unrelated data")))
            return new(DrbdRefusalKind.UnrelatedData, "DRBD refuses the connection because the disks have unrelated data");
        if (errors.Exists(static line => ContainsAny(line, "Split-Brain detected")))
            return new(DrbdRefusalKind.SplitBrain, "DRBD refuses the connection because of a split brain");
        return errors is [.., var last]
            ? new(DrbdRefusalKind.Other, $"DRBD refuses the connection: {last.Split(": ", 2)[^1].Trim()}")
            : null;
    }

    private static bool ContainsAny(string line, params string[] texts) =>
        Array.Exists(texts, text => line.Contains(text, StringComparison.Ordinal));
}
