using System.CommandLine;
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

    /// <summary>Adds the options to a command.</summary>
    public HostOptions(Command command)
    {
        command.Options.Add(_name);
        command.Options.Add(_addresses);
        Service = new ServiceOptions(command);
    }

    public ServiceOptions Service { get; }

    /// <summary>Returns the text if it is a valid cluster or node name.</summary>
    public static string RequireName(string option, string text) =>
        NodeListRules.IsValidName(text) ? text : throw new CliException(ErrorCatalogue.BadName, ("option", option), ("value", text));

    public string GetName(ParseResult parse, LocalHostFacts host) =>
        RequireName(_name.Name, parse.GetValue(_name) ?? host.HostName.Split('.')[0]);

    public string[] GetAddresses(ParseResult parse) => parse.GetValue(_addresses) ?? [];
}
