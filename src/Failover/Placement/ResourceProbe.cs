using System.Globalization;
using Membership.Links;

namespace Membership.Failover;

/// <summary>One entry of <see cref="ResourceSpec.Probes"/>: a command whose result ranks or excludes nodes.</summary>
/// <remarks>
/// The replicated text of a probe with default settings is its words, joined with spaces. Any other begins with its settings, as
/// NAME=NUMBER, and has its words percent-encoded. If only some nodes run it, their ids stand between the settings and the words, and so
/// does its account. A daemon that does not know accounts takes that word for the program, so the probe fails instead of running as root.
/// </remarks>
public sealed record ResourceProbe(IReadOnlyList<string> Command)
{
    /// <summary>Marks a required probe. It exceeds all configured weights.</summary>
    public const int RequiredWeight = 100_000;

    private const string WeightName = "weight=", RunOnName = "run_on=", AccountName = "as=", EmptyWord = "%00", PassPrefix = "passes ";
    private const int SettingCount = 6, ScoreCount = 2;
    private static readonly string RequiredPrefix = string.Create(CultureInfo.InvariantCulture, $"{WeightName}{RequiredWeight} ");

    /// <summary>The amount that a failure of this probe adds to a node's failure score.</summary>
    public int Weight { get; init; } = 1;

    /// <summary>A node remains eligible while its failures exceed those of the best node by no more than this.</summary>
    public int Tolerance { get; init; }

    public int EveryMs { get; init; } = 2000;

    public int TimeoutMs { get; init; } = 5000;

    /// <summary>The number of failures in a row that count, after the first result. One lost packet is not a failure.</summary>
    public int Fall { get; init; } = 2;

    public int Rise { get; init; } = 2;

    /// <summary>The ids of the nodes that run the command, or null for all. On the others the probe passes.</summary>
    public IReadOnlyList<uint>? RunOn { get; init; }

    /// <summary>The user that runs the command, or null for the keeper's.</summary>
    public string? User { get; init; }

    /// <summary>The primary group of the command, or null for the user's.</summary>
    public string? Group { get; init; }

    public bool HasAccount => (User ?? Group) is not null;

    public bool RunsOn(NodeId node) => RunOn?.Contains(node.Value) != false;

    public static ResourceProbe Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        var words = text.Split(' ');
        if (!HasSettings(text) || words.Length <= SettingCount) return new(words);
        var next = SettingCount;
        string? TakeOptional(string name) =>
            words.Length > next + 1 && words[next].StartsWith(name, StringComparison.Ordinal) ? words[next++][name.Length..] : null;

        var (nodes, account) = (TakeOptional(RunOnName), TakeOptional(AccountName)?.Split(':'));
        return new([.. words.Skip(next).Select(static word => word == EmptyWord ? "" : Uri.UnescapeDataString(word))])
        {
            RunOn = nodes is null ? null : [.. nodes.Split(',').Select(static id => (uint)ReadNumber(id))],
            User = account is [{ Length: > 0 } user, ..] ? user : null,
            Group = account is [_, { Length: > 0 } group, ..] ? group : null,
            Weight = ReadNumber(words[0]),
            Tolerance = ReadNumber(words[1]),
            EveryMs = ReadNumber(words[2]),
            TimeoutMs = ReadNumber(words[3]),
            Fall = ReadNumber(words[4]),
            Rise = ReadNumber(words[5]),
        };
    }

    /// <summary>Returns the replicated text.</summary>
    public override string ToString()
    {
        if (this == new ResourceProbe(Command)
            && Command.All(static word => word.Length > 0 && !word.Contains(' ', StringComparison.Ordinal)))
            return string.Join(' ', Command);
        var words = Command.Select(static word =>
            word.Length == 0
                ? EmptyWord : word.Replace("%", "%25", StringComparison.Ordinal).Replace(" ", "%20", StringComparison.Ordinal));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{WeightName}{Weight} tolerance={Tolerance} every_ms={EveryMs} timeout_ms={TimeoutMs} fall={Fall} rise={Rise} ")
            + (RunOn is null ? "" : $"{RunOnName}{string.Join(',', RunOn)} ")
            + (HasAccount ? $"{AccountName}{User}:{Group} " : "") + string.Join(' ', words);
    }

    /// <summary>Returns true for the text of a probe that excludes a node while it fails there.</summary>
    public static bool IsRequired(string text) => text?.StartsWith(RequiredPrefix, StringComparison.Ordinal) == true;

    /// <summary>
    /// Returns the entry by which a node's list of failed probes reports that a required probe passes. Without either entry, the probe has
    /// no result yet.
    /// </summary>
    public static string FormatPass(string text) => PassPrefix + text;

    /// <summary>Reads the settings on which placement depends.</summary>
    internal static (int Weight, int Tolerance) ReadScore(string text) =>
        HasSettings(text) && text.Split(' ', ScoreCount + 1) is [var weight, var tolerance, _]
            ? (ReadNumber(weight), ReadNumber(tolerance)) : (1, 0);

    /// <summary>Returns a text with the same score, in which an alias replaces everything else.</summary>
    internal static string Anonymize(string text, string alias) =>
        HasSettings(text) ? string.Join(' ', text.Split(' ').Take(ScoreCount).Append(alias)) : alias;

    private static bool HasSettings(string text) => text.StartsWith(WeightName, StringComparison.Ordinal);

    private static int ReadNumber(string setting) =>
        int.TryParse(setting.AsSpan(setting.IndexOf('=', StringComparison.Ordinal) + 1), NumberStyles.None, CultureInfo.InvariantCulture,
            out var number) ? number : 0;
}
