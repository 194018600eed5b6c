using Membership.Cli.Configuration;
using Membership.Import;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>The joining side of an invitation for a witness. The TLS key of the join becomes the witness's key.</summary>
internal sealed class JoiningWitness(HostSetup setup) : IJoiningHost
{
    private const string IdentityName = "witness-identity.pem";
    private const string AuthorityName = "witness-cluster-ca.pem";

    /// <summary>A configuration without this first line was written by hand and is never replaced.</summary>
    private const string Heading = "# Written by mbr cluster join, which replaces this file when the witness joins again.";

    private readonly string _identityFile = Path.Combine(setup.Files.Location, IdentityName);

    public string? IdentityFile => setup.IsConfigured ? _identityFile : null;

    /// <summary>Returns the files that a join has written beside this configuration, or null if no join has written it.</summary>
    public static string[]? ListFiles(string configurationFile) =>
        File.Exists(configurationFile) && DurableFile.ReadText(configurationFile).StartsWith(Heading, StringComparison.Ordinal)
            ? [.. new[] { IdentityName, AuthorityName }.Select(name => Path.Join(Path.GetDirectoryName(configurationFile), name))]
            : null;

    public JoinedHost? FindMembership(string cluster, string[] addresses) =>
        !setup.IsResumed && ListFiles(setup.Files.ConfigurationFile) is not null
        && DurableFile.ReadText(setup.Files.ConfigurationFile).Split('\n').Contains(FormatClusterList(cluster))
            ? new JoinedHost(cluster, Node: null, [], []) { IsUnchanged = true }
            : null;

    public JoinRequest Describe(JoinRequest request)
    {
        if (!setup.IsConfigured)
        {
            setup.RequireUnused();
            return request;
        }
        var file = setup.Files.ConfigurationFile;
        if (!DurableFile.ReadText(file).StartsWith(Heading, StringComparison.Ordinal)) throw setup.CreateInUseError(file);
        return request with { IsConfigured = !setup.IsResumed };
    }

    public Task InstallAsync(JoinReply reply, CancellationToken cancellationToken)
    {
        if (reply.Witness is not { } files || !NodeListRules.IsValidName(files.Cluster)
            || !NodeAddress.TryParseEndPoint(files.Listen, out var listen))
            throw JoinCommand.CreateInvalidReplyError();
        if (!setup.IsConfigured) DurableFile.WriteSecret(_identityFile, DurableFile.Read(setup.Files.UnfinishedSetupFile));
        DurableFile.Write(Path.Combine(setup.Files.Location, AuthorityName), files.Authority, NewFile.PublicMode);
        DurableFile.Write(
            setup.Files.ConfigurationFile,
            $$"""
            {{Heading}}
            listen: "{{listen}}"
            tls: { ca: {{AuthorityName}}, certificate: {{IdentityName}}, key: {{IdentityName}} }
            {{FormatClusterList(files.Cluster)}}

            """,
            NewFile.PublicMode);
        return setup.StartAsync(restart: setup.IsConfigured, "--witness", cancellationToken);
    }

    // A witness cannot query the cluster.
    public Task<JoinedHost?> FindEarlierResultAsync(CancellationToken cancellationToken) => Task.FromResult<JoinedHost?>(null);

    private static string FormatClusterList(string cluster) => $$"""clusters: [{ name: "{{cluster}}" }]""";
}
