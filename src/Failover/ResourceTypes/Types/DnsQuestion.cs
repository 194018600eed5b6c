namespace Membership.ResourceTypes;

/// <summary>The query of a DNS health check.</summary>
/// <param name="Record">A key of <see cref="RecordTypes"/>.</param>
/// <param name="Expect">An IP address that the answer must contain, or null.</param>
public sealed record DnsQuestion(string Name, string Record, string? Expect = null)
{
    private const int NameLengthMax = 253;
    private const int LabelLengthMax = 63;

    public static IReadOnlyDictionary<string, ushort> RecordTypes { get; } = new Dictionary<string, ushort>
    {
        ["A"] = 1,
        ["AAAA"] = 28,
        ["CNAME"] = 5,
        ["MX"] = 15,
        ["NS"] = 2,
        ["PTR"] = 12,
        ["SOA"] = 6,
        ["SRV"] = 33,
        ["TXT"] = 16,
    };

    /// <summary>Splits a domain name. The root has no labels. Returns null if the name is invalid.</summary>
    public static string[]? SplitLabels(string name)
    {
        if (name == ".") return [];
        var labels = (name.EndsWith('.') ? name[..^1] : name).Split('.');
        var isValid = name.Length <= NameLengthMax && Array.TrueForAll(labels, static label =>
            label.Length is > 0 and <= LabelLengthMax && label.All(static each => char.IsAsciiLetterOrDigit(each) || each is '-' or '_'));
        return isValid ? labels : null;
    }
}
