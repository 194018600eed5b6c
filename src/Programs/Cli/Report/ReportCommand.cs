using System.CommandLine;
using System.Globalization;
using System.IO.Compression;
using System.Runtime.InteropServices;
using System.Text;
using Membership.Cli.Backup;
using Membership.Cli.Configuration;
using Membership.Cli.History;
using Membership.Cli.Status;
using Membership.Text;

namespace Membership.Cli.Report;

/// <summary>Runs a command line of <c>mbr</c> in this process, and throws its error instead of printing it.</summary>
internal delegate Task<int> CommandInvoker(IReadOnlyList<string> arguments, CliHost host, CancellationToken cancellationToken);

/// <summary><c>mbr report</c>: writes one archive for a bug report.</summary>
internal static class ReportCommand
{
    private static readonly string[] Notes =
    [
        "The archive has names, addresses and paths, but no keys and none of your programs' arguments, environments and output.",
        "Other nodes appear as this node's daemon knows them. For their journals and histories, run mbr report there.",
    ];

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host, CommandInvoker invoke)
    {
        var target = new Argument<string>("FILE")
        {
            Description = "The archive to write (default: mbr-report-HOST-TIME.tar.gz). An existing file is not overwritten.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var since = new Option<string>("--since")
        {
            Description = "The start of the history and the journal, as for mbr history.",
            HelpName = "TIME",
            DefaultValueFactory = static _ => "2h",
        };
        var configuration = new Option<string>("--config")
        {
            Description = "The configuration file.",
            HelpName = "FILE",
            DefaultValueFactory = static _ => ConfigCommands.DefaultFile,
        };
        var state = new Option<string?>("--state-dir") { Description = "The daemon's state directory.", HelpName = "DIR" };
        var command = new Command(
            "report",
            "Collect the status, configuration, history and journal in one archive for a bug report, without keys and without the "
            + "arguments, environments and output of programs. Lists the parts that it cannot collect, and still exits 0.")
        {
            target, since, configuration, state,
        };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var now = host.Time.GetUtcNow();
            var name = string.Create(CultureInfo.InvariantCulture, $"mbr-report-{Environment.MachineName}-{now:yyyyMMdd'T'HHmmss'Z'}");
            var file = parse.GetValue(target) is null ? Path.GetFullPath($"{name}.tar.gz") : BackupCommand.GetPath(context, parse, target);
            var options = new ReportOptions(
                DateTimeOffset.FromUnixTimeMilliseconds(TimeArgument.Parse(host, since.Name, parse.GetRequiredValue(since))),
                parse.GetRequiredValue(configuration), parse.GetValue(state));
            var (parts, missing) = await new ReportCollector(context, options, invoke).CollectAsync(cancellationToken);

            string[] summary =
            [
                .. from each in missing
                   group each.Part by each.Reason into alike
                   select $"incomplete or missing: {string.Join(", ", alike)} ({alike.Key})",
                .. Notes,
            ];
            OrderedDictionary<string, byte[]> files = new(parts) { ["README.txt"] = FormatReadme(now, options, summary) };
            NewFile.Write(file, Compress(ChecksummedTar.Pack(files, now, $"{name}/")), NewFile.SecretMode);
            if (context.Json)
                host.Out.WriteLine(JsonText.Format(new ReportJson(file, files.Keys, missing)));
            else
                foreach (var line in summary.Prepend($"wrote {file} (mode 0600)")) host.Out.WriteLine(Escape.ForTerminal(line));
            return ExitCode.Ok;
        });
    }

    private static byte[] FormatReadme(DateTimeOffset now, ReportOptions options, string[] summary) => Encoding.UTF8.GetBytes($"""
        mbr {VersionCommand.CurrentVersion} (.NET {Environment.Version}), run by {Environment.UserName} on {Environment.MachineName}
        {RuntimeInformation.OSDescription}, kernel {Environment.OSVersion.Version}, {RuntimeInformation.OSArchitecture}
        from {options.Since:u} to {now:u}

        {string.Join('\n', summary)}

        """);

    private static byte[] Compress(byte[] content)
    {
        using var result = new MemoryStream();
        using (var gzip = new GZipStream(result, CompressionLevel.Optimal, leaveOpen: true)) gzip.Write(content);
        return result.ToArray();
    }
}
