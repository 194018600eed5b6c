using System.Globalization;
using System.Net;
using Membership.Settings;

namespace Membership.Import.Balancers;

/// <summary>The health check of a real server. Without a path, a dialogue or a command, it only opens a TCP connection.</summary>
/// <param name="Failures">The number of consecutive failures after which the server counts as failed.</param>
internal sealed record RealServerCheck(ImportSourceLine Origin, double EverySeconds, double TimeoutSeconds, double Failures)
{
    private const int PathLengthMax = 500;
    private const int ExpectedLengthMax = 200;

    private static readonly string[] RecordTypes = ["A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"];

    /// <summary>The keys and YAML values of a DNS or SMTP check. Empty for other kinds.</summary>
    public IReadOnlyList<(string Key, string Value)> Dialogue { get; init; } = [];

    /// <summary>The program and its arguments, or null.</summary>
    public IReadOnlyList<string>? Command { get; init; }

    /// <summary>The account of the command.</summary>
    public ImportedAccount Account { get; init; } = ImportedAccount.Root;

    /// <summary>The path of an HTTP request, or null.</summary>
    public string? Path { get; init; }

    /// <summary>Whether the request uses TLS. The certificate is not verified.</summary>
    public bool UsesTls { get; init; }

    /// <summary>The address to check, or null for the server's.</summary>
    public IPAddress? Address { get; init; }

    /// <summary>The port to check, or null for the server's.</summary>
    public int? Port { get; init; }

    /// <summary>The Host header, or null.</summary>
    public string? Host { get; init; }

    /// <summary>The accepted status codes and ranges, such as 200-299. Empty for 2xx.</summary>
    public IReadOnlyList<string> Statuses { get; init; } = [];

    /// <summary>The regular expression that the response must match, or null.</summary>
    public string? Pattern { get; init; }

    /// <summary>Returns the command that pings a server once.</summary>
    public static string[] Ping(IPAddress server) => ["/usr/bin/ping", "-c", "1", server.ToString()];

    /// <summary>Returns a DNS check, or null if the name or the type of record is not valid.</summary>
    /// <param name="expected">The IPv4 address that the answer must contain, or null.</param>
    public RealServerCheck? WithQuery(string name, string type, string? expected)
    {
        if (!(name == "." || IsDomainName(name)) || !RecordTypes.Contains(type.ToUpperInvariant())) return null;
        List<(string Key, string Value)> query = [("dns", ImportedConfiguration.Quote(name)), ("record", type.ToUpperInvariant())];
        if (expected is not null) query.Add(("expect", ImportedConfiguration.Quote(expected)));
        return this with { Dialogue = query };
    }

    /// <summary>Returns an SMTP check.</summary>
    /// <param name="name">The name in HELO, or null for the node's.</param>
    public RealServerCheck WithSmtp(string? name, List<ImportNote> notes)
    {
        if (name is not null && name != "false" && IsDomainName(name))
            return this with { Dialogue = [("smtp", ImportedConfiguration.Quote(name))] };
        if (name is not null) Report(notes, $"helo_name {name}: not imported, because it is not a host name");
        return this with { Dialogue = [("smtp", "true")] };
    }

    /// <summary>Reports a check that has no counterpart. Returns a TCP check in its place, or null for a UDP service.</summary>
    public RealServerCheck? ReplaceUnsupported(string kind, string protocol, List<ImportNote> notes)
    {
        Report(notes, $"{kind}: this check is not imported, so "
            + (protocol == "tcp" ? "only the TCP port is checked" : "the server is not checked")
            + $"; write a check of the kind command, or {BalancerTranslator.IpvsAdvice}");
        return protocol == "tcp" ? this : null;
    }

    /// <summary>Formats the value of the key <c>health</c>, and reports each part of the check that is lost.</summary>
    public string Format(List<ImportNote> notes)
    {
        var settings = new List<(string Key, string Value)>();
        if (Command is not null) settings.AddRange([("command", ImportedConfiguration.FormatList(Command)), .. Account.ListSettings()]);
        else if (Dialogue.Count > 0) settings.AddRange(Port is null ? Dialogue : [.. Dialogue, ("port", $"{Port}")]);
        else if (Path is not null && IsUsablePath(Path, notes)) settings.AddRange(FormatRequest(Path, notes));
        else settings.Add(("tcp", Port is null ? "true" : $"{Port}"));
        if (Command is null && Address is not null)
        {
            if (NodeAddress.CheckNodeAddress(Address) is not { } problem) settings.Add(("address", $"\"{Address}\""));
            else Report(notes, $"{Address}: {problem}, so the server's own address is checked instead");
        }
        var (every, timeout, fall) =
            (Math.Clamp(EverySeconds, 0.1, 3600), Math.Clamp(TimeoutSeconds, 0.1, 3600), Math.Clamp(Failures, 1, 100));
        if ((every, timeout, fall) != (EverySeconds, TimeoutSeconds, Failures))
            Report(notes, $"{Origin.Text}: the check was adjusted to the limits of 100ms to 1h, and 1 to 100 failures");
        return ImportedConfiguration.FormatMap(
        [
            .. settings, ("every", ImportRules.FormatSeconds(every)), ("timeout", ImportRules.FormatSeconds(timeout)),
            ("fall", $"{(int)fall}"),
        ]);
    }

    private bool IsUsablePath(string path, List<ImportNote> notes)
    {
        if (path.Length < PathLengthMax && !path.Contains("://", StringComparison.Ordinal)
            && path.All(static letter => letter is > ' ' and <= '~' and not ('"' or '\\' or '#' or '@')))
            return true;
        Report(notes, $"{Origin.Text}: the request is not a plain path, so only the TCP port is checked; write the HTTP check yourself");
        return false;
    }

    private IEnumerable<(string Key, string Value)> FormatRequest(string path, List<ImportNote> notes)
    {
        yield return (UsesTls ? "https" : "http", ImportedConfiguration.Quote(path.StartsWith('/') ? path : $"/{path}"));
        if (UsesTls) yield return ("verify", "false");
        if (Port is not null) yield return ("port", $"{Port}");
        if (Host is not null)
        {
            if (Host.All(char.IsAscii) && Uri.CheckHostName(Host) == UriHostNameType.Dns)
                yield return ("host", ImportedConfiguration.Quote(Host));
            else Report(notes, $"virtualhost {Host}: not imported, because it is not a host name without a port");
        }
        if (Statuses.SelectMany(status => ExpandStatus(status, notes)).Distinct().ToList() is [_, ..] codes)
            yield return ("status", $"[{string.Join(", ", codes)}]");
        if (string.IsNullOrEmpty(Pattern)) yield break;
        if (Pattern.Length > ExpectedLengthMax || string.IsNullOrWhiteSpace(Pattern)
            || Pattern.Any(static letter => char.IsControl(letter) || @"\^$*+?()[]{}|".Contains(letter, StringComparison.Ordinal)))
        {
            Report(notes, $"{Pattern}: regular expressions are not imported, so only the status is checked; set expect to a literal text");
            yield break;
        }
        if (Pattern.Contains('.', StringComparison.Ordinal))
            notes.Add(ImportNote.At(Origin, ImportNoteSeverity.Difference, $"{Pattern}: a dot now matches only a dot"));
        yield return ("expect", ImportedConfiguration.Quote(Pattern));
    }

    private IEnumerable<string> ExpandStatus(string status, List<ImportNote> notes)
    {
        var ends = status.Split('-', 2);
        if (int.TryParse(ends[0], CultureInfo.InvariantCulture, out var first)
            && int.TryParse(ends[^1], CultureInfo.InvariantCulture, out var last) && first >= 200 && first <= last && last <= 599)
            return Enumerable.Range(first, last - first + 1).GroupBy(static code => code / 100)
                .SelectMany(static codes => codes.Count() == 100 ? [$"{codes.Key}xx"] : codes.Select(static code => $"{code}"));
        Report(notes, $"status_code {status}: not imported, because it is not within 200 to 599");
        return [];
    }

    private void Report(List<ImportNote> notes, string text) => notes.Add(ImportNote.At(Origin, ImportNoteSeverity.Decision, text));

    private static bool IsDomainName(string name) =>
        name.Length <= 253 && (name.EndsWith('.') ? name[..^1] : name).Split('.').All(static label =>
            label.Length is > 0 and <= 63 && label.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_'));
}
