using System.Globalization;
using System.Net;

namespace Membership.Import.Balancers;

/// <summary>The lines of an ldirectord.cf. Reading a line consumes it, and <see cref="ReportUnused"/> lists all others.</summary>
internal sealed class LdirectordSettings(IReadOnlyList<LdirectordSetting> lines, ImportOptions options, List<ImportNote> notes)
{
    private readonly HashSet<LdirectordSetting> _used = [];
    private readonly ILookup<string, LdirectordSetting> _globals = lines.ToLookup(static setting => setting.Key);

    private readonly string[][] _portNames =
    [
        .. (options.Machine.ReadText("/etc/services") ?? "").Split('\n')
            .Select(static line => line.Split('#')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)),
    ];

    /// <summary>Lists the lines with a key that are not part of a service, without consuming them.</summary>
    public IEnumerable<LdirectordSetting> ListGlobals(string key) => _globals[key];

    /// <summary>Consumes a line and returns it.</summary>
    public LdirectordSetting Consume(LdirectordSetting line)
    {
        _used.Add(line);
        return line;
    }

    /// <summary>Consumes a service's own setting, or else the global one.</summary>
    public LdirectordSetting? Consume(LdirectordSetting section, string key) =>
        (section.Children.FindLast(line => line.Key == key) ?? _globals[key].LastOrDefault()) is { } setting ? Consume(setting) : null;

    /// <summary>Consumes a number. As in ldirectord, text after its digits is ignored.</summary>
    public int? ConsumeNumber(LdirectordSetting section, string key)
    {
        if (Consume(section, key) is not { } line) return null;
        var digits = string.Concat(line.Value.TakeWhile(char.IsAsciiDigit));
        if (!int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
        {
            Report(ImportNoteSeverity.Mistake, line, "the value must be a whole number");
            return null;
        }
        if (digits != line.Value) Report(ImportNoteSeverity.Information, line, $"read as {number}, as in ldirectord");
        return number;
    }

    /// <summary>Lists the lines of a service that were consumed.</summary>
    public List<ImportSourceLine> ListConsumed(LdirectordSetting section) =>
        [.. section.Children.Where(_used.Contains).Select(static line => line.Origin)];

    /// <summary>Parses HOST, [IPV6] or HOST->HOST, each with an optional :PORT.</summary>
    public IEnumerable<IPEndPoint> ParseEndPoints(LdirectordSetting line, string text)
    {
        var colon = text.EndsWith(']') ? -1 : text.LastIndexOf(':');
        var hosts = (colon < 0 ? text : text[..colon]).Split("->", 2);
        return (colon < 0 ? 0 : ParsePort(line, text[(colon + 1)..])) is { } port
            && ParseHost(line, hosts[0]) is { } first && ParseHost(line, hosts[^1]) is { } last
            ? ImportedAddressParser.ExpandRange(first, last).Select(address => new IPEndPoint(address, port))
            : [];
    }

    /// <summary>Parses a port number or a name in /etc/services. Returns null after reporting an error.</summary>
    public int? ParsePort(LdirectordSetting line, string text)
    {
        var number = Array.Find(_portNames, words => words.Length > 1 && words.Contains(text))?[1].Split('/')[0] ?? text;
        if (ushort.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var port)) return port;
        Report(ImportNoteSeverity.Mistake, line, $"{text} is neither a port number nor a name in /etc/services; write the number");
        return null;
    }

    /// <summary>Adds a note for each line that was not consumed.</summary>
    public void ReportUnused()
    {
        foreach (var setting in lines.SelectMany(static setting => setting.Children.Prepend(setting)).Except(_used))
        {
            var (kind, reason) = setting.Key switch
            {
                "logfile" or "supervised" or "fork" => (ImportNoteSeverity.Information, "membershipd logs to the journal"),
                "servicename" or "comment" => (ImportNoteSeverity.Information, "not imported; a balancer is named after its address"),
                "autoreload" or "callback" => (ImportNoteSeverity.Difference, "apply changes with mbr config reload"),
                "maintenancedir" => (ImportNoteSeverity.Decision, "use mbr balancer drain or disable instead"),
                "execute" => (ImportNoteSeverity.Decision, "import that configuration separately"),
                "netmask" => (ImportNoteSeverity.Difference, "persistence applies to single client addresses"),
                "emailalert" => (ImportNoteSeverity.Decision, $"not imported; no email is sent {ImportedAlerts.UntilMailIsAdded}"),
                "emailalertfrom" or "emailalertfreq" or "emailalertstatus" or "smtp" =>
                    (ImportNoteSeverity.Difference, $"not imported; {ImportedAlerts.MailDifferences}"),
                _ => (ImportNoteSeverity.Difference, "not imported; it has no equivalent, no check uses it, or another line overrides it"),
            };
            Report(kind, setting, reason);
        }
    }

    /// <summary>Adds a note that begins with the line's text.</summary>
    public void Report(ImportNoteSeverity kind, LdirectordSetting line, string text) =>
        notes.Add(ImportNote.At(line.Origin, kind, $"{line.Origin.Text}: {text}"));

    private IPAddress? ParseHost(LdirectordSetting line, string host)
    {
        if (ImportedAddressParser.ParseUnscoped(host.Trim('[', ']')) is { } address) return address;
        if (options.Addresses.GetValueOrDefault(host) is [var given, ..]) return given;
        Report(ImportNoteSeverity.Mistake, line, $"{host} is not an IP address; specify it with --address {host}=ADDRESS");
        return null;
    }
}
