using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using Membership.Changes.Editing;
using Membership.Cli.Configuration;
using Membership.Cli.Status;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>
/// Implements <c>mbr cluster invite</c>, <c>witness add</c> and <c>node replace</c>, which print a token and admit one host.
/// </summary>
internal sealed class InviteCommand
{
    /// <summary>The daemon's tripwires use TCP port 5405.</summary>
    private const int DefaultPort = 5406;

    private readonly Option<bool> _witness = new("--witness") { Description = "Invite a witness, which gets no key and no secrets." };

    private readonly Option<string?> _node = new("--node")
    {
        Description = "Admit only this node, even if it is already configured: after an interrupted join or a reinstallation.",
        HelpName = "NAME",
    };

    private readonly Option<bool> _unlessMember = new("--unless-member")
    {
        Description = "Print no token and exit with 0 if the node that --node names has joined and is running.",
    };

    private readonly Option<ulong?> _votes = new("--votes")
    {
        Description = "The votes for a node that has none yet (default: 1).",
        HelpName = "N",
    };

    private readonly Option<string?> _address = new("--address")
    {
        Description = "The IP address or DNS name under which the joining host reaches this one (default: that of link A).",
        HelpName = "HOST",
    };

    private readonly Option<int> _port = new("--port")
    {
        Description = "The TCP port to listen on; 0 chooses a free one.",
        HelpName = "N",
        DefaultValueFactory = static _ => DefaultPort,
    };

    private readonly Option<string> _expires = new("--expires")
    {
        Description = "How long the token is valid.",
        HelpName = "DURATION",
        DefaultValueFactory = static _ => "15m",
    };

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var invite = new InviteCommand();
        return new Command("invite", "Print a one-time token, and wait until a host has joined with it.")
        {
            invite._witness, invite._node, invite._unlessMember, invite._votes, invite._address, invite._port, invite._expires,
        }.WithSystemDaemon(host, invite.RunAsync);
    }

    /// <summary>Builds <c>witness add</c>.</summary>
    public static Command CreateForWitness(CliHost host)
    {
        var invite = new InviteCommand();
        return new Command("add", "Invite a witness, or a host that replaces it. The same as mbr cluster invite --witness.")
        {
            invite._address, invite._port, invite._expires,
        }.WithSystemDaemon(host, (context, parse, token) => invite.ServeAsync(context, parse, CreateWitnessHandler, true, token));
    }

    /// <summary>Builds <c>node replace</c>.</summary>
    public static Command CreateForReplacement(CliHost host)
    {
        var (invite, node) = (new InviteCommand(), new Argument<string>("NAME") { Description = "The node whose host is lost." });
        var yes = new Option<bool>("--yes") { Description = "Confirm that the old host is off and will not start again." };
        return new Command("replace", "Invite a new host in place of a lost one. The node keeps its name, its votes and its resources.")
        {
            node, yes, invite._address, invite._port, invite._expires,
        }.WithSystemDaemon(host, (context, parse, token) => invite.ServeAsync(
            context, parse,
            (cluster, present) => NodeReplacement.PrepareAsync(cluster, present, parse.GetRequiredValue(node), parse.GetValue(yes), token),
            isWitness: false, token));
    }

    private static Task<JoinHandler> CreateWitnessHandler(ClusterEditor cluster, SettledCluster present) =>
        Task.FromResult<JoinHandler>(WitnessAdmission.Create(cluster.Context, cluster, present).HandleAsync);

    private async Task<int> RunAsync(CommandContext context, ParseResult parse, CancellationToken cancellationToken)
    {
        var votes = OptionValues.RequireInRange(_votes.Name, parse.GetValue(_votes) ?? 1, 0UL, QuorumCommands.VotesPerNodeMax);
        var name = parse.GetValue(_node) is { } text ? HostOptions.RequireName(_node.Name, text) : null;
        var isWitness = parse.GetValue(_witness);
        if (isWitness && (name is not null || parse.GetValue(_votes) is not null))
            throw CreateUsageError("--witness cannot be combined with --node or --votes");
        if (parse.GetValue(_unlessMember)
            && await FindMemberAsync(context, name ?? throw CreateUsageError("--unless-member needs --node"), votes, cancellationToken)
                is { } member)
            return WriteResult(context, member);
        return await ServeAsync(context, parse, isWitness ? CreateWitnessHandler : CreateNodeHandler, isWitness, cancellationToken);

        Task<JoinHandler> CreateNodeHandler(ClusterEditor cluster, SettledCluster present) =>
            Task.FromResult<JoinHandler>(NodeAdmission.Create(context, cluster, present, name, votes).HandleAsync);
    }

    private static async Task<JoinedHost?> FindMemberAsync(
        CommandContext context, string name, ulong votes, CancellationToken cancellationToken)
    {
        await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
        var present = await new ClusterEditor(context, client).ReadSettledAsync(cancellationToken);
        return present.IsPresent(name) && present.File.FindNode(name) is { } node && (node.Votes != 0 || votes == 0)
            ? JoinedHost.ForMember(present.File.Cluster, node)
            : null;
    }

    private async Task<int> ServeAsync(
        CommandContext context, ParseResult parse, Func<ClusterEditor, SettledCluster, Task<JoinHandler>> createHandler, bool isWitness,
        CancellationToken cancellationToken)
    {
        var lifetime = OptionValues.ParseDuration(parse, _expires, TimeSpan.FromSeconds(1), TimeSpan.FromHours(24));
        var port = OptionValues.RequireInRange(parse, _port, 0, IPEndPoint.MaxPort);
        var chosen = parse.GetValue(_address) is not { } host ? null
            : AddressLiteral.ParseLink(host) is { Port: 0 } link ? link
            : throw CreateUsageError("--address must be an IP address or a DNS name, without a port");

        await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
        var cluster = new ClusterEditor(context, client);
        var present = await cluster.ReadSettledAsync(cancellationToken);
        var handler = await createHandler(cluster, present);
        var address = chosen ?? present.Self.Links[0];
        using var invitation = new Invitation(
            new IPEndPoint(await FindListenAddressAsync(context, address, cancellationToken), port), context.Host.Time,
            context.ReportProgress);
        var lifetimeText = parse.GetRequiredValue(_expires);
        context.ReportProgress(
            $"within {lifetimeText}, run \"echo TOKEN | mbr cluster join -\" on the {(isWitness ? "witness" : "new node")}, "
            + "with this secret token:");
        WriteToken(context, invitation.CreateToken(address, isWitness), lifetime);

        var result = await invitation.ServeAsync(HandleAsync, lifetime, cancellationToken)
            ?? throw new CliException(ErrorCatalogue.InvitationExpired, ("lifetime", lifetimeText));
        return WriteResult(context, result);

        // The invitation passes an error from the catalogue on to the joining host.
        async Task<JoinReply> HandleAsync(JoinRequest request, string fingerprint, CancellationToken token)
        {
            try
            {
                return await handler(request, fingerprint, token);
            }
            catch (Exception failure) when (failure is not CliException && ChangeErrors.Translate(failure, context) is { } error)
            {
                throw error;
            }
        }
    }

    private static int WriteResult(CommandContext context, JoinedHost result)
    {
        // Without --json, standard output has only the token, so that it can be piped to mbr cluster join.
        if (context.Json) result.Write(context);
        else result.Report(context);
        return ExitCode.Ok;
    }

    private static void WriteToken(CommandContext context, JoinToken token, TimeSpan lifetime)
    {
        context.WriteResult(
            () => new InvitationJson(token.Format(), token.Address.ToString(), (long)lifetime.TotalMilliseconds),
            token.Format());
        context.ReportProgress($"waiting on {token.Address} (TCP); Ctrl-C revokes the token");
    }

    private static async Task<IPAddress> FindListenAddressAsync(
        CommandContext context, LinkAddress address, CancellationToken cancellationToken)
    {
        if (address.Address is { } literal) return literal;
        try
        {
            var local = context.Host.InspectLocalHost().Addresses.Select(static each => each.Address);
            var resolved = await Dns.GetHostAddressesAsync(address.Host, cancellationToken);

            // Debian resolves a host's own name to 127.0.1.1, which says nothing about the address that other hosts get.
            return resolved.Intersect(local).FirstOrDefault() ?? (resolved.Any(IPAddress.IsLoopback) ? IPAddress.Any : null)
                ?? throw SetupReports.Fail($"{address.Host} resolves to no network address of this host", "choose one with --address");
        }
        catch (SocketException error)
        {
            throw SetupReports.Fail($"cannot resolve {address.Host}: {error.Message}", "choose an IP address with --address");
        }
    }

    private static CliException CreateUsageError(string problem) =>
        new(ErrorCatalogue.InvalidCommandLine, ("problem", problem), ("help", "mbr cluster invite --help"));
}
