using System.Text;
using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Cli.Report;

/// <summary>The period and the local files that a report covers.</summary>
/// <param name="StateDirectory">Null for the default.</param>
internal sealed record ReportOptions(DateTimeOffset Since, string ConfigurationFile, string? StateDirectory);

/// <summary>Collects the files of one report. A part that fails or hangs is listed as missing, and does not affect the others.</summary>
internal sealed class ReportCollector(CommandContext context, ReportOptions options, CommandInvoker invoke)
{
    /// <summary>The time for one part beyond the command's timeout. It ends a part that waits for a disk or a name server.</summary>
    public static readonly TimeSpan PartTime = TimeSpan.FromSeconds(60);

    private const string DecisionsName = "decisions.jsonl";

    private readonly OrderedDictionary<string, byte[]> _parts = [];
    private readonly List<MissingPart> _missing = [];

    private string Since => $"@{options.Since.ToUnixTimeSeconds()}";

    public async Task<(OrderedDictionary<string, byte[]> Parts, IReadOnlyList<MissingPart> Missing)> CollectAsync(
        CancellationToken cancellationToken)
    {
        (string Name, string Line)[] commands =
        [
            ("status.txt", "status"),
            ("status.json", "status --json"),
            ("resources.json", "resource list --json"),
            ("quorum.json", "quorum status --json"),
            ("views.json", "view list --json"),
            ("links.json", "link matrix --json"),
            ("fence-devices.json", "fence list --json"),
            ("fence-history.json", "fence history --json"),
            ("config-diff.json", "config diff --json"),
            ("history.json", $"history --since {Since} --last 10000 --all --json"),
        ];
        // One attempt comes first, so that a frozen daemon costs one timeout and not one for each command.
        if ((await TryAsync(ReachDaemonAsync, cancellationToken)).Gap is { } reason)
        {
            foreach (var name in commands.Select(static each => each.Name).Append(DecisionsName)) _missing.Add(new(name, reason));
        }
        else
        {
            foreach (var (name, line) in commands)
                await AddAsync(name, async token => new(await RunAsync(line.Split(' '), token)), cancellationToken);
            await AddAsync(DecisionsName, ReadDecisionsAsync, cancellationToken);
        }

        await AddAsync("doctor.json", RunDoctorAsync, cancellationToken);
        await AddAsync("config.yaml", ReadConfigurationAsync, cancellationToken);
        await AddAsync("config-check.txt", CheckConfigurationAsync, cancellationToken);
        await AddAsync("journal.txt", token => JournalReader.ReadAsync(context.Host, Since, token), cancellationToken);
        return (_parts, _missing);
    }

    private async Task AddAsync(string name, Func<CancellationToken, Task<ReportPart>> collect, CancellationToken cancellationToken)
    {
        var part = await TryAsync(collect, cancellationToken);
        if (part.Text.Length > 0) _parts.Add(name, Encoding.UTF8.GetBytes(part.Text));
        if (part.Gap is not null) _missing.Add(new MissingPart(name, part.Gap));
    }

    private async Task<ReportPart> TryAsync(Func<CancellationToken, Task<ReportPart>> collect, CancellationToken cancellationToken)
    {
        var limit = context.Timeout + PartTime;
        try
        {
            // The part gets a thread of the pool, because it may block in a system call.
            return await Task.Run(() => collect(cancellationToken), cancellationToken)
                .WaitAsync(limit, context.Host.Time, cancellationToken);
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested)
        {
            return new("", error switch
            {
                CliException known => $"{known.Entry.Code} {known.Message}",
                TimeoutException => $"not finished within {DurationAndSizeText.FormatDuration(limit)}",
                IOException or UnauthorizedAccessException => error.Message,
                _ => $"unexpected {error.GetType().Name}",   // The message may quote anything.
            });
        }
    }

    private async Task<ReportPart> ReachDaemonAsync(CancellationToken cancellationToken)
    {
        await using var daemon = await (context with { Host = CreateHost(Stream.Null) }).ConnectAsync(cancellationToken);
        return new("");
    }

    private async Task<ReportPart> ReadDecisionsAsync(CancellationToken cancellationToken)
    {
        await using var daemon = await (context with { Host = CreateHost(Stream.Null) }).ConnectAsync(cancellationToken);
        var decisions = await context.WithinTimeoutAsync(
            "reading decisions", token => daemon.History.GetDecisionsAsync(withoutText: true, token), cancellationToken);
        return new(Encoding.UTF8.GetString(decisions.Span));
    }

    /// <summary>Hides the findings that quote the configuration or the key file, which the daemon's filter does not cover.</summary>
    private async Task<ReportPart> RunDoctorAsync(CancellationToken cancellationToken)
    {
        var result = JsonNode.Parse(await RunAsync(
            ["doctor", "--json", "--config", options.ConfigurationFile, .. FormatOption("--state-dir", options.StateDirectory)],
            cancellationToken));
        foreach (var finding in result?["findings"]?.AsArray().OfType<JsonObject>() ?? [])
        {
            if ($"{finding["check"]}" is "configuration" or "key" or "drift") finding["text"] = InlineSecrets.Placeholder;
        }

        return new($"{result?.ToJsonString()}\n");
    }

    private async Task<ReportPart> ReadConfigurationAsync(CancellationToken cancellationToken) =>
        PublicConfiguration.FormatFile(await File.ReadAllTextAsync(options.ConfigurationFile, cancellationToken)) is { } text
            ? new(text)
            : new("", "the file is not valid YAML, so its passwords cannot be found");

    private async Task<ReportPart> CheckConfigurationAsync(CancellationToken cancellationToken)
    {
        var result = await ConfigurationCheck.CheckFileAsync(options.ConfigurationFile, self: null).WaitAsync(cancellationToken);
        if (result.IsUnreadable) return new("", $"{result.Errors[0]}");
        return new(
            string.Concat(PublicConfiguration.FormatCheck(result).Select(static line => $"{line}\n")),
            result.Errors.Count == 0 ? null : "the texts of errors may quote passwords; mbr config check shows them");
    }

    /// <summary>Returns the output of a command, whatever its exit code.</summary>
    private async Task<string> RunAsync(string[] command, CancellationToken cancellationToken)
    {
        using var output = new MemoryStream();
        await invoke(
            [
                .. command, CommonOptions.SocketOptionName, context.Socket, "--timeout", $"{(long)context.Timeout.TotalMilliseconds}ms",
                .. FormatOption(TlsOptions.CaOptionName, context.Tls.Authorities),
                .. FormatOption(TlsOptions.CertificateOptionName, context.Tls.Certificate),
                .. FormatOption(TlsOptions.KeyOptionName, context.Tls.Key),
            ],
            CreateHost(output), cancellationToken);
        return Encoding.UTF8.GetString(output.ToArray());
    }

    private static string[] FormatOption(string name, string? value) => value is null ? [] : [name, value];

    private CliHost CreateHost(Stream output) => new(Stream.Null, output, Stream.Null)
    {
        Connector = new WithholdingConnector(context.Host.Connector),
        Time = context.Host.Time,
    };
}
