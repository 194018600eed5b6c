using System.Security.Cryptography;
using Membership.Cli.Configuration;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>The joining side of an invitation for a node.</summary>
internal sealed class JoiningNode(CommandContext context, HostSetup setup, string name) : IJoiningHost
{
    private readonly string _file = setup.Files.ConfigurationFile;

    public string? IdentityFile => null;

    public JoinedHost? FindMembership(string cluster, string[] addresses) =>
        ExistingMember.Find(setup, cluster, name, addresses) is { } node ? JoinedHost.ForMember(cluster, node) : null;

    public JoinRequest Describe(JoinRequest request)
    {
        setup.RequireUnused();
        return setup.IsConfigured
            ? request with
            {
                IsConfigured = true,
                KeyProof = HMACSHA256.HashData(ClusterFile.Read(_file).ReadActiveKey().Secret, request.Secret),
            }
            : request;
    }

    public async Task InstallAsync(JoinReply reply, CancellationToken cancellationToken)
    {
        if (reply.Node is not { } files
            || files.Secrets.Keys.Any(static secret => secret is "" or ['.', ..] || secret != Path.GetFileName(secret)))
            throw JoinCommand.CreateInvalidReplyError();

        // The configuration comes last, so that no daemon can start with a part of the files.
        DurableFile.WriteSecret(new ClusterFile(_file, DurableFile.Decode(files.Configuration)).KeyFile, files.Keys);
        foreach (var (secret, content) in files.Secrets) DurableFile.WriteSecret(Path.Combine(setup.Files.Location, secret), content);
        var isChanged = setup.IsConfigured && !DurableFile.Read(_file).SequenceEqual(files.Configuration);
        ManageCommands.WriteMarker(
            setup.Files, new InstalledVersion(files.Version, files.Digest, InstalledVersion.DigestOf(files.Configuration)));
        DurableFile.Write(_file, files.Configuration, NewFile.SecretMode);
        await setup.StartNodeAsync(name, restart: isChanged, cancellationToken);
    }

    public async Task<JoinedHost?> FindEarlierResultAsync(CancellationToken cancellationToken)
    {
        var file = ClusterFile.Read(_file);
        if (file.FindNode(name) is not { Votes: not 0 } node || file.Nodes.Count == 1) return null;
        try
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var status = await context.ReadStatusAsync(daemon, cancellationToken);
            return status.Quorate && status.NodeName == name
                ? new JoinedHost(file.Cluster, name, [.. node.Links.Select(static link => link.ToString())], [])
                : null;
        }
        catch (CliException error) when (error.Entry.ExitCode == ExitCode.Unreachable)
        {
            return null;   // The daemon is not running, so the join is incomplete.
        }
    }
}
