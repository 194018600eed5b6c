using System.CommandLine;
using System.Text;
using Membership.Cli.Status;

namespace Membership.Cli.Setup;

/// <summary>The part of a join that differs between a node and a witness.</summary>
internal interface IJoiningHost
{
    /// <summary>The file with a TLS identity that the host must keep, or null.</summary>
    string? IdentityFile { get; }

    /// <summary>Returns the host as a member if its files show a completed setup for this cluster; otherwise null.</summary>
    JoinedHost? FindMembership(string cluster, string[] addresses);

    /// <summary>Adds the host's existing files to the request. Throws if those files forbid a join.</summary>
    JoinRequest Describe(JoinRequest request);

    /// <summary>Writes the files of the reply and starts the service.</summary>
    Task InstallAsync(JoinReply reply, CancellationToken cancellationToken);

    /// <summary>Returns the result of an interrupted join that the cluster is known to have completed; otherwise null.</summary>
    Task<JoinedHost?> FindEarlierResultAsync(CancellationToken cancellationToken);
}

/// <summary>Implements <c>mbr cluster join</c>.</summary>
internal static class JoinCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var tokenText = new Argument<string>("TOKEN")
        {
            Description = "The token from mbr cluster invite, or - to read it from standard input.",
        };
        var unlessMemberOf = new Option<string?>("--unless-member-of")
        {
            Description = "Change nothing and exit with 0 if this host is already this member of CLUSTER. The token may then be empty.",
            HelpName = "CLUSTER",
        };
        var command = new Command("join", "Make this host a node or the witness of the cluster that issued the token.")
        {
            tokenText, unlessMemberOf,
        };
        var options = new HostOptions(command);
        return command.WithSystemDaemon(host, async (context, parse, cancellationToken) =>
        {
            var (text, cluster) = (parse.GetRequiredValue(tokenText), parse.GetValue(unlessMemberOf));
            if (text == "-") text = await ReadLineAsync(host.Input, cancellationToken);
            // mbr cluster invite --unless-member prints no token for a member.
            var token = cluster is not null && string.IsNullOrWhiteSpace(text) ? null : JoinToken.Parse(text);
            var (facts, isWitness) = (host.InspectLocalHost(), token?.IsWitness == true);
            var (name, addresses) = (isWitness ? "" : options.GetName(parse, facts), options.GetAddresses(parse));
            using var setup = options.Service.OpenSetup(context, parse, isWitness);
            IJoiningHost joining = isWitness ? new JoiningWitness(setup) : new JoiningNode(context, setup, name);
            if (cluster is not null && joining.FindMembership(cluster, addresses) is { } member)
            {
                member.Write(context);
                return ExitCode.Ok;
            }

            var result = token is null
                ? await FindEarlierResultAsync(setup, joining, cancellationToken)
                : await JoinAsync(context, setup, joining, token, joining.Describe(CreateRequest(token.Secret)), cancellationToken);
            setup.Finish();
            result.Write(context);
            if (!isWitness) context.ReportProgress(ManageCommands.TrustNotice);
            return ExitCode.Ok;

            JoinRequest CreateRequest(byte[] secret) => new(
                JoinStep.Prepare, secret, name, VersionCommand.CurrentVersion, addresses,
                [.. facts.Addresses.Select(static each => each.Address.ToString())], HostName: setup.StartsService ? facts.HostName : null);
        });
    }

    /// <summary>Creates the error for a reply that lacks the content that its step requires.</summary>
    public static CliException CreateInvalidReplyError() =>
        SetupReports.Fail("the inviting node sent an invalid reply", "install the same version of Membership on both hosts");

    /// <summary>Without a token, a join can only be completed if the cluster has already admitted this host.</summary>
    private static async Task<JoinedHost> FindEarlierResultAsync(
        HostSetup setup, IJoiningHost joining, CancellationToken cancellationToken) =>
        (setup is { IsConfigured: true, IsResumed: true } ? await joining.FindEarlierResultAsync(cancellationToken) : null)
        ?? throw SetupReports.Fail("this host is not a member, and the token is empty", "see the output of mbr cluster invite");

    private static async Task<JoinedHost> JoinAsync(
        CommandContext context, HostSetup setup, IJoiningHost joining, JoinToken token, JoinRequest request,
        CancellationToken cancellationToken)
    {
        using var identity = setup.Begin(joining.IdentityFile);
        var client = new JoinClient(token, identity, context.Host.Time);
        JoinReply reply;
        try
        {
            reply = await client.SendAsync(request, cancellationToken);
        }
        catch (CliException error) when (error.Entry == ErrorCatalogue.InvitationUnreachable && setup.IsConfigured)
        {
            if (await joining.FindEarlierResultAsync(cancellationToken) is { } earlier) return earlier;
            throw;
        }
        if (reply.Result is { } result) return result;
        await joining.InstallAsync(reply, cancellationToken);
        context.ReportProgress("waiting for the cluster");
        return (await client.SendAsync(request with { Step = JoinStep.Complete }, cancellationToken)).Result
            ?? throw CreateInvalidReplyError();
    }

    // The end of the input is not awaited, because mbr cluster invite keeps a pipe open until the join is complete.
    private static async Task<string> ReadLineAsync(Stream input, CancellationToken cancellationToken)
    {
        var line = new byte[JoinToken.LengthMax];
        var length = 0;
        while (length < line.Length
            && await input.ReadAsync(line.AsMemory(length, 1), cancellationToken).AsTask().WaitAsync(cancellationToken) == 1
            && line[length] != '\n')
            length++;
        return Encoding.ASCII.GetString(line, 0, length);
    }
}
