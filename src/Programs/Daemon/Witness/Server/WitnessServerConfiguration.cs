using System.Net;
using Membership.Configuration;
using Membership.Grpc.Tls;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Witness.Server;

/// <summary>A cluster that a witness serves.</summary>
/// <param name="Name">The name in the cluster's own configuration.</param>
/// <param name="Algorithm">The only algorithm that the cluster may use; null allows any.</param>
internal sealed record WitnessedCluster(string Name, WitnessAlgorithm? Algorithm);

/// <summary>The validated content of witness.yaml.</summary>
/// <param name="Listen">The address on which the witness accepts nodes.</param>
/// <param name="Tls">The witness's certificate and key, and the CAs that it trusts.</param>
/// <param name="Clusters">The clusters to serve; null serves any cluster whose nodes have a certificate from a trusted CA.</param>
internal sealed record WitnessServerConfiguration(IPEndPoint Listen, TlsFiles Tls, IReadOnlyList<WitnessedCluster>? Clusters)
{
    /// <summary>The maximum number of clusters that one witness serves.</summary>
    public const int ClustersMax = 256;

    private const string ListenRemedy = "Example: listen: \"0.0.0.0:5403\".";
    private const string TlsRemedy = "Example: tls: { ca: ca.pem, certificate: witness.pem, key: witness.key }.";
    private const string ClustersRemedy = "Use clusters: any, or a list such as [{ name: web, algorithm: ffsplit }].";

    /// <summary>Returns null if the witness serves this cluster with this algorithm; otherwise the reason that it does not.</summary>
    public string? GetRejectionReason(string cluster, WitnessAlgorithm algorithm)
    {
        if (Clusters is null) return null;
        if (Clusters.FirstOrDefault(each => each.Name == cluster) is not { } served)
            return $"this witness does not serve cluster {cluster}; add it to clusters in the witness's configuration";
        return served.Algorithm is null || served.Algorithm == algorithm
            ? null
            : $"this witness allows only {WitnessCodec.FormatAlgorithm(served.Algorithm.Value)} for cluster {cluster}, "
              + $"not {WitnessCodec.FormatAlgorithm(algorithm)}; change the algorithm in the cluster's or the witness's configuration";
    }

    /// <summary>Reads and validates a witness configuration file.</summary>
    /// <exception cref="DaemonStartException">The file is unreadable or invalid (exit code 78). The message lists all errors.</exception>
    public static WitnessServerConfiguration ReadFile(string file)
    {
        byte[] bytes;
        try
        {
            bytes = YamlReader.ReadFile(CopiedCredentials.ChooseReadable(file));
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw new DaemonStartException(
                ExitCode.Configuration,
                $"{file}: cannot read the witness configuration: {failed.Message} Specify another file with --config FILE.");
        }

        var errors = new ConfigurationErrorList(file);
        var configuration = Read(file, bytes, errors);
        return configuration ?? throw new DaemonStartException(ExitCode.Configuration, string.Join('\n', errors.Errors));
    }

    /// <summary>Parses and validates the content of a file. If it is invalid, adds every error to the list and returns null.</summary>
    public static WitnessServerConfiguration? Read(string file, ReadOnlySpan<byte> bytes, ConfigurationErrorList errors)
    {
        if (YamlMapBinder.FromFile(bytes, errors, "listen: \"0.0.0.0:5403\"", "listen", "tls", "clusters") is not { } map) return null;
        var listen = ReadListenAddress(map);
        var tls = ReadTls(map, Path.GetDirectoryName(Path.GetFullPath(file)) ?? "/");
        var clusters = ReadClusters(map);
        return errors.HasNoErrors ? new WitnessServerConfiguration(listen, tls, clusters) : null;
    }

    private static IPEndPoint ReadListenAddress(YamlMapBinder file)
    {
        file.Require("listen", ListenRemedy);
        if (file.ReadString("listen", "an address and port", ListenRemedy) is not { } text) return new IPEndPoint(IPAddress.None, 0);
        if (NodeAddress.TryParseEndPoint(text, out var address)) return address;
        file.AddError("listen", $"is {Printable.Quote(text)}, not an address and port. {ListenRemedy}");
        return address;
    }

    private static TlsFiles ReadTls(YamlMapBinder file, string directory)
    {
        file.Require("tls", TlsRemedy);
        var map = file.ReadMap("tls", TlsRemedy, "ca", "certificate", "key");
        string ReadPath(string key)
        {
            map?.Require(key, TlsRemedy);
            return map?.ReadFilePath(key, directory, TlsRemedy) ?? "";
        }

        return new TlsFiles { Authorities = ReadPath("ca"), Certificate = ReadPath("certificate"), Key = ReadPath("key") };
    }

    private static List<WitnessedCluster>? ReadClusters(YamlMapBinder file)
    {
        if (file.Require("clusters", ClustersRemedy) is not { } value) return null;
        if (value is YamlScalar { Text: "any" }) return null;
        var items = file.ReadList("clusters", ClustersRemedy);
        if (value is YamlList && items.Count is 0 or > ClustersMax)
            file.AddError("clusters", $"has {items.Count} entries, but must have 1 to {ClustersMax}. {ClustersRemedy}");
        var clusters = new List<WitnessedCluster>();
        for (var i = 0; i < items.Count; i++)
        {
            if (file.ReadMap(items[i], $"clusters[{i}]", ClustersRemedy, "name", "algorithm") is not { } map) continue;
            var name = ConfigurationReader.ReadName(map, "name", ClustersRemedy);
            if (ConfigurationReader.IsValidName(name) && clusters.Exists(other => other.Name == name))
                map.AddError("name", $"is {name}, which is listed twice. Delete one of the entries.");
            var algorithm = map.ReadChoice(
                "algorithm", null, ("any", (WitnessAlgorithm?)null), ("ffsplit", WitnessAlgorithm.FiftyFiftySplit),
                ("lms", WitnessAlgorithm.LastManStanding));
            clusters.Add(new WitnessedCluster(name, algorithm));
        }

        return clusters;
    }
}
