using System.CommandLine;
using Membership.Cli.Configuration;
using Membership.Import;

namespace Membership.Cli.Setup;

/// <summary>The options with which <c>init</c> and <c>join</c> describe this host.</summary>
internal sealed class HostOptions
{
    public const string WitnessFile = "/etc/membership/witness.yaml";
    public const string WitnessStateDirectory = "/var/lib/membership-witness";

    private readonly Option<string?> _name = new("--name")
    {
        Description = "The name of this node (default: the host name up to the first dot).",
        HelpName = "NAME",
    };

    private readonly Option<string[]> _addresses = new("--address")
    {
        Description = "This host's IP address or DNS name, with an optional port (default: detected). Repeat the option for each link.",
        HelpName = "ADDRESS",
    };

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
    public HostOptions(Command command)
    {
        foreach (var option in (Option[])[_name, _addresses, _noStart, _file, _stateDirectory]) command.Options.Add(option);
    }

    /// <summary>Returns the text if it is a valid cluster or node name.</summary>
    public static string RequireName(string option, string text) =>
        NodeListRules.IsValidName(text) ? text : throw new CliException(ErrorCatalogue.BadName, ("option", option), ("value", text));

    public string GetName(ParseResult parse, LocalHostFacts host) =>
        RequireName(_name.Name, parse.GetValue(_name) ?? host.HostName.Split('.')[0]);

    public string[] GetAddresses(ParseResult parse) => parse.GetValue(_addresses) ?? [];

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
            ? (File: WitnessFile, State: WitnessStateDirectory, Unit: "membership-witness")
            : (File: ConfigCommands.DefaultFile, State: LocalVersions.DefaultStateDirectory, Unit: "membershipd");
        return new HostSetup(context, file ?? defaults.File, state ?? defaults.State, usesSystemd ? defaults.Unit : null);
    }
}
