using System.CommandLine;
using System.Text;
using Membership.Cli.Status;

namespace Membership.Cli.Setup;

/// <summary>The part of a join that differs between a node and a witness.</summary>
internal interface IJoiningHost
{
    /// <summary>The file with a TLS identity that the host must keep, or null.</summary>
    string? IdentityFile { get; }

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
        var command = new Command("join", "Make this host a node or the witness of the cluster that issued the token.") { tokenText };
        var options = new HostOptions(command);
        return command.WithSystemDaemon(host, async (context, parse, cancellationToken) =>
        {
            var text = parse.GetRequiredValue(tokenText);
            var token = JoinToken.Parse(text == "-" ? await ReadLineAsync(host.Input, cancellationToken) : text);
            var facts = host.InspectLocalHost();
            var request = new JoinRequest(
                JoinStep.Prepare, token.Secret, token.IsWitness ? "" : options.GetName(parse, facts), VersionCommand.CurrentVersion,
                options.GetAddresses(parse), [.. facts.Addresses.Select(static each => each.Address.ToString())]);
            using var setup = options.OpenSetup(context, parse, token.IsWitness);
            IJoiningHost joining = token.IsWitness ? new JoiningWitness(setup) : new JoiningNode(context, setup, request.Name);
            var result = await JoinAsync(context, setup, joining, token, joining.Describe(request), cancellationToken);
            setup.Finish();
            result.Write(context);
            if (!token.IsWitness) context.ReportProgress(ManageCommands.TrustNotice);
            return ExitCode.Ok;
        });
    }

    /// <summary>Creates the error for a reply that lacks the content that its step requires.</summary>
    public static CliException CreateInvalidReplyError() =>
        SetupReports.Fail("the inviting node sent an invalid reply", "install the same version of Membership on both hosts");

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
