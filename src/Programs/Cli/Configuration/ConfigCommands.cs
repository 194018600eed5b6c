using System.CommandLine;
using Membership.Configuration;
using Membership.Text;

namespace Membership.Cli.Configuration;

/// <summary>
/// Implements <c>mbr config check</c> and <c>mbr config show</c>, which use the same parser as the daemon.
/// </summary>
internal static class ConfigCommands
{
    /// <summary>The path of the configuration file used when the command line names none.</summary>
    public const string DefaultFile = "/etc/membership/membership.yaml";

    /// <summary>Builds <c>config check</c>.</summary>
    public static Command CreateCheckCommand(CliHost host)
    {
        var file = CreateFileArgument();
        var json = CreateJsonOption();
        var node = CreateNodeOption();
        var command = new Command(
            "check",
            "Validate a configuration file. Reports each error with its line, the allowed values and a fix. "
            + "Exits 78 if there are errors.") { file, node, json };
        command.SetAction((parse, cancellationToken) =>
            RunAsync(host, new(parse.GetRequiredValue(file), parse.GetValue(node)) { IsJson = parse.GetValue(json) }, cancellationToken));
        return command;
    }

    /// <summary>Builds <c>config show</c>.</summary>
    public static Command CreateShowCommand(CliHost host)
    {
        var file = CreateFileArgument();
        var json = CreateJsonOption();
        var node = CreateNodeOption();
        var effective =
            new Option<bool>("--effective") { Description = "Show every effective value, including defaults and derived values." };
        var command = new Command(
            "show", "Show a configuration file, or its effective values with --effective. Passwords are hidden.")
        { file, effective, node, json };
        command.SetAction(async (parse, cancellationToken) =>
        {
            var path = parse.GetRequiredValue(file);
            var isJson = parse.GetValue(json);
            if (parse.GetValue(effective) || isJson)
                return await RunAsync(
                    host, new(path, parse.GetValue(node)) { ShowsEffectiveValues = true, IsJson = isJson }, cancellationToken);
            await host.Out.WriteAsync(await ReadAsync(path, cancellationToken));
            return ExitCode.Ok;
        });
        return command;
    }

    private static Argument<string> CreateFileArgument() => new("FILE")
    {
        Description = "The configuration file.",
        DefaultValueFactory = static _ => DefaultFile,
    };

    private static Option<bool> CreateJsonOption() => new("--json") { Description = "Write JSON instead of text." };

    private static Option<string?> CreateNodeOption() =>
        new("--node") { Description = "The node to evaluate the configuration for.", HelpName = "NAME" };

    private static async Task<int> RunAsync(CliHost host, ConfigurationCheckPrinter check, CancellationToken cancellationToken) =>
        await check.RunAsync(host.Out, host.Error).WaitAsync(cancellationToken) ? ExitCode.Ok : ExitCode.Configuration;

    private static async Task<string> ReadAsync(string file, CancellationToken cancellationToken)
    {
        try
        {
            var lines = await System.IO.File.ReadAllLinesAsync(file, cancellationToken);
            return string.Concat(
                (SecretRedactor.RedactFile(string.Join('\n', lines))?.Split('\n') ?? SecretRedactor.RedactLines(lines))
                    .Select(static line => Escape.ForTerminal(line.Replace("\t", "  ", StringComparison.Ordinal)) + "\n"));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", file), ("detail", error.Message));
        }
    }
}
