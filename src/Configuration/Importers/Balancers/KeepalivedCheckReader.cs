using System.Net;
using Membership.Import.Routers;

namespace Membership.Import.Balancers;

/// <summary>Reads the health check of a <c>real_server</c>, with keepalived's defaults.</summary>
/// <param name="readNumber">Reads the number in a line, or returns the default if there is no line.</param>
internal sealed class KeepalivedCheckReader(
    List<ImportNote> notes, Func<KeepalivedLine?, double, double> readNumber, KeepalivedCommandReader commands)
{
    private const int DefaultIntervalSeconds = 60;
    private const int DefaultTimeoutSeconds = 5;

    /// <summary>Returns the server's first check, or null if it has none.</summary>
    public RealServerCheck? Read(KeepalivedLine server, KeepalivedLine service, IPEndPoint endPoint, string protocol)
    {
        var sections = server.Children.FindAll(static line =>
            line.Key is "HTTP_GET" or "SSL_GET" || line.Key.EndsWith("_CHECK", StringComparison.Ordinal));
        if (sections is not [var section, .. var others]) return null;
        foreach (var other in others) Skip(other, "a server has only one check; combine them in a check of the kind command");
        KeepalivedLine[] scopes = [section.MarkUsed(1), server, service];

        // Old files put the address of an SMTP check into a section "host".
        var target = (section.Key == "SMTP_CHECK" ? section.Children.Find(static line => line.Key == "host") : null) ?? section;
        var check = ReadSchedule(target == section ? scopes : [target.MarkUsed(1), .. scopes], section) with
        {
            Address = ReadValue(target, "connect_ip", static text => ImportedAddressParser.ParseEndPoint(text, ""))?.Address,
            Port = (ReadValue(target, "connect_port", static text => ImportedAddressParser.ParseEndPoint("::1", text)) ?? endPoint).Port
                is > 0 and var port ? port : null,
        };
        return section.Key switch
        {
            "TCP_CHECK" => check,
            "HTTP_GET" or "SSL_GET" => ReadRequest(scopes, check),
            "PING_CHECK" => check with { Command = RealServerCheck.Ping(check.Address ?? endPoint.Address) },
            "SMTP_CHECK" => check.WithSmtp(section.ConsumeLastChild("helo_name")?.Value, notes),
            "DNS_CHECK" when ReadQuery(section, check) is { } query => query,
            "MISC_CHECK" when section.FindLastChild("misc_path") is { } path && commands.ReadCheck(path, section) is { } command =>
                ReadCommand(section, check with { Command = command.Words, Account = command.Account }),
            _ => check.ReplaceUnsupported(section.Key, protocol, notes),
        };
    }

    /// <param name="scopes">The sections whose settings apply, the innermost first.</param>
    private RealServerCheck ReadSchedule(KeepalivedLine[] scopes, KeepalivedLine section)
    {
        var ownRetries = section.Key is "HTTP_GET" or "SSL_GET" ? section.ConsumeLastChild("nb_get_retry") : null;
        var retries = readNumber(
            ownRetries ?? Inherit("retry", scopes), section.Key switch { "MISC_CHECK" => 0, "DNS_CHECK" => 3, _ => 1 });
        var every = readNumber(Inherit("delay_loop", scopes), DefaultIntervalSeconds);
        var delay = Inherit("delay_before_retry", scopes);
        var pause = readNumber(delay, section.Key switch { "DNS_CHECK" => every, "HTTP_GET" or "SSL_GET" => 3, _ => 1 });
        if (retries > 0 && pause != every)
            notes.Add((delay ?? section).CreateNote(
                ImportNoteSeverity.Difference, "a failed check is repeated after delay_loop instead of delay_before_retry"));
        var timeout = readNumber(Inherit("connect_timeout", scopes), DefaultTimeoutSeconds);
        return new RealServerCheck(section.Origin, every, timeout, retries + 1);
    }

    private static RealServerCheck? ReadQuery(KeepalivedLine section, RealServerCheck check) =>
        check.WithQuery(section.ConsumeLastChild("name")?.Value ?? ".", section.ConsumeLastChild("type")?.Value ?? "SOA", expected: null);

    private RealServerCheck ReadCommand(KeepalivedLine section, RealServerCheck check)
    {
        if (section.FindLastChild("misc_dynamic") is { } dynamic)
            Skip(dynamic, "every exit code but 0 now fails the server; set weights with mbr balancer weight");
        return check with { TimeoutSeconds = readNumber(section.ConsumeLastChild("misc_timeout"), check.EverySeconds) };
    }

    private RealServerCheck ReadRequest(KeepalivedLine[] scopes, RealServerCheck check)
    {
        if (scopes[0].Children.FindAll(static line => line.Key == "url") is not [var url, .. var others])
        {
            notes.Add(scopes[0].CreateNote(ImportNoteSeverity.Decision, "it has no url, so only the TCP port is checked"));
            return check;
        }
        foreach (var other in others) Skip(other, "only the first url is checked");
        if (url.MarkUsed(1).FindLastChild("digest") is { } digest) Skip(digest, "to check the content, set expect to a text in the page");
        var pattern = url.ConsumeLastChild("regex");
        if (pattern is not null && url.FindLastChild("regex_no_match", "regex_options") is { } modifier)
        {
            Skip(pattern, $"{modifier.Key} has no equivalent, so only the status is checked");
            pattern = null;
        }
        return check with
        {
            Path = url.ConsumeLastChild("path")?.Value ?? "/",
            UsesTls = scopes[0].Key == "SSL_GET",
            Host = Inherit("virtualhost", [url, .. scopes])?.Value,
            Statuses =
            [
                .. url.Children.Where(static line => line.Key == "status_code").SelectMany(static line => line.MarkAllUsed().Words.Skip(1)),
            ],
            Pattern = pattern?.Value,
        };
    }

    private IPEndPoint? ReadValue(KeepalivedLine section, string key, Func<string, IPEndPoint?> parse)
    {
        if (section.ConsumeLastChild(key) is not { } line) return null;
        var value = parse(line.Value);
        if (value is null) Skip(line, "its value is not valid");
        return value;
    }

    private static KeepalivedLine? Inherit(string key, KeepalivedLine[] scopes) =>
        scopes.Select(scope => scope.ConsumeLastChild(key)).FirstOrDefault(static line => line is not null);

    private void Skip(KeepalivedLine line, string consequence) => notes.Add(line.Skip(ImportNoteSeverity.Decision, consequence));
}
