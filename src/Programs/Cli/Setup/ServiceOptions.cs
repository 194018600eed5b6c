using System.CommandLine;
using Membership.Cli.Configuration;

namespace Membership.Cli.Setup;

/// <summary>The options that decide where <c>init</c>, <c>join</c> and <c>restore</c> write, and who starts the service.</summary>
internal sealed class ServiceOptions
{
    private readonly Option<bool> _noStart = new("--no-start")
    {
        Description = "Do not use systemd. Print the command that starts the daemon instead.",
    };

    private readonly Option<string?> _file = new("--config")
    {
        Description = "The configuration file to write. Needs --no-start.",
        HelpName = "FILE",
    };

    private readonly Option<string?> _stateDirectory = new("--state-dir")
    {
        Description = "The daemon's state directory, which must be unused. Needs --no-start.",
        HelpName = "DIR",
    };

    /// <summary>Adds the options to a command.</summary>
    public ServiceOptions(Command command)
    {
        foreach (var option in (Option[])[_noStart, _file, _stateDirectory]) command.Options.Add(option);
    }

    /// <summary>Returns the absolute path of a node's configuration file, without creating its directory.</summary>
    public string GetNodeFile(ParseResult parse) =>
        Path.GetFullPath(parse.GetValue(_file) is { Length: > 0 } file ? file : ConfigCommands.DefaultFile);

    public HostSetup OpenSetup(CommandContext context, ParseResult parse, bool isWitness)
    {
        var (file, state, usesSystemd) = (parse.GetValue(_file), parse.GetValue(_stateDirectory), !parse.GetValue(_noStart));
        if (file is "" || state is "" || (usesSystemd && (file ?? state) is not null))
            throw new CliException(
                ErrorCatalogue.InvalidCommandLine,
                ("problem", "--config and --state-dir need a path and --no-start, because the systemd units use the default paths"),
                ("help", $"{context.ClientName} --help"));
        if (usesSystemd && !context.Host.InspectLocalHost().HasFile("/run/systemd/private"))
            throw SetupReports.Fail("systemd is not running on this host", "add --no-start, and start the daemon yourself");
        var defaults = isWitness
            ? (File: HostOptions.WitnessFile, State: HostOptions.WitnessStateDirectory, Unit: "membership-witness")
            : (File: ConfigCommands.DefaultFile, State: LocalVersions.DefaultStateDirectory, Unit: "membershipd");
        return new HostSetup(context, file ?? defaults.File, state ?? defaults.State, usesSystemd ? defaults.Unit : null);
    }
}
