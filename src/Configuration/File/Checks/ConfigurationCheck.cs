using Membership.Failover;
using Membership.Grpc.Tls;
using Membership.Settings;
using Membership.Settings.Agents;

namespace Membership.Configuration;

/// <summary>Loads and validates the configuration and key files, at startup and for <c>config check</c>.</summary>
public static class ConfigurationCheck
{
    /// <summary>Checks a file, also against this host's agents, keys and certificates.</summary>
    public static async Task<ConfigurationResult> CheckFileAsync(string file, string? self)
    {
        var result = Read(file, self);
        return result.Configuration is { } parsed ? CheckClaims(await CheckAsync(file, parsed.FileContent, self), parsed) : result;
    }

    /// <summary>Checks the content as if it were the given file, also against this host's agents, keys and certificates.</summary>
    public static async Task<ConfigurationResult> CheckAsync(string file, byte[] content, string? self)
    {
        var result = await OcfConfigurationReview.ReviewAsync(await ReadWithAgentsAsync(file, content, self), file, OcfAgentName.Root);
        result = await ReplicationReview.ReviewAsync(VirtualRouterReview.Review(result, file), file);
        result = await HazardReview.ReviewAsync(AlertProgramReview.Review(result, file), file, OcfAgentName.Root);
        return CheckLinkNetworks(CheckCertificates(CheckSecretFiles(CheckKeyFile(SecretReferenceReview.Review(result, file)))));
    }

    /// <summary>Returns the errors for which <c>config check</c> refuses the content on every host.</summary>
    public static IReadOnlyList<ConfigurationError> FindContentErrors(string file, byte[] content)
    {
        var result = ConfigurationReader.Read(file, content, self: null);
        return (result.Configuration is { } parsed ? CheckClaims(result, parsed) : result).Errors;
    }

    // A file that uses fence agents is parsed a second time with the agents' metadata, so that parameter errors get a source location.
    private static async Task<ConfigurationResult> ReadWithAgentsAsync(string file, byte[] content, string? self)
    {
        var result = ConfigurationReader.Read(file, content, self);
        if (result.Configuration is not { } configuration || configuration.Nodes.All(static node => node.FencingLevels.Count == 0))
            return result;
        var agents = await FenceAgentMetadataQuery.QueryAsync(configuration, FenceAgentMetadataQuery.Timeout);
        result = ConfigurationReader.Read(file, content, self, agents);
        var isError = FenceConfigurationReview.Review(configuration, agents)
            .ToLookup(static finding => finding.Risk == FenceRisk.FalseOff, finding => finding.ToWarning(file));
        return new ConfigurationResult(
            isError.Contains(true) ? null : result.Configuration,
            [.. result.Errors, .. isError[true]],
            [.. result.Warnings, .. isError[false]]);
    }

    /// <summary>Parses a file without the checks against this host. An unreadable file is returned as an ordinary error.</summary>
    public static ConfigurationResult Read(string file, string? self = null)
    {
        try
        {
            return ConfigurationReader.ReadFile(file, self);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return ForUnreadableFile(file, unreadable);
        }
    }

    /// <summary>Returns the result for a file that could not be read.</summary>
    public static ConfigurationResult ForUnreadableFile(string file, Exception reason) =>
        new(null, [new ConfigurationError(file, 0, 0, "", DescribeReadError(file, reason))], []) { IsUnreadable = true };

    private static string DescribeReadError(string file, Exception reason) => reason is FileNotFoundException or DirectoryNotFoundException
        ? "the configuration file does not exist. Copy it from another node, or specify its path with --config FILE."
        : $"the configuration file cannot be read: {reason.Message} Check its owner and mode: ls -l {file}";

    // A daemon starts in spite of these errors, because earlier releases accepted such files. It keeps the two resources apart.
    private static ConfigurationResult CheckClaims(ConfigurationResult result, ClusterConfiguration parsed) =>
        ClaimConflict.FindAll(parsed.Resources) is [_, ..] conflicts
            ? new ConfigurationResult(
                null,
                [.. result.Errors, .. conflicts.Select(each => new ConfigurationError(parsed.FilePath, 0, 0, "resources", each.Text))],
                result.Warnings)
            : result;

    // This is only a warning, because a host that routes between the two networks may be set up this way on purpose.
    private static ConfigurationResult CheckLinkNetworks(ConfigurationResult result) =>
        result.Configuration is not { } configuration ? result : result with
        {
            Warnings =
            [
                .. result.Warnings,
                .. LinkSubnetChecker
                    .FindLinksSpanningNetworks(
                        [.. configuration.Nodes.Select(static node => (node.Name, node.Links))], LinkSubnetChecker.GetLocalAddresses())
                    .Select(text => new ConfigurationWarning(WarningKind.LinkAddresses, configuration.FilePath, 0, 0, "nodes", $"{text}.")),
            ],
        };

    // A missing key file is only a warning, because configurations are also checked on hosts that have no secrets.
    private static ConfigurationResult CheckKeyFile(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        if (!File.Exists(configuration.KeyFile))
            return result with
            {
                Warnings =
                [
                    .. result.Warnings,
                    new ConfigurationWarning(
                        WarningKind.MissingOnHost, configuration.KeyFile, 0, 0, "",
                        "the key file does not exist on this host. The daemon will not start without it."),
                ],
            };
        var errors = new ConfigurationErrorList(configuration.KeyFile);
        var keys = KeyFile.Read(configuration.KeyFile, errors);
        if (errors.HasNoErrors && configuration.Quorum.Witness?.Enrollment?.CheckKeys(configuration.KeyFile, keys) is { } missingKey)
            errors.Add(missingKey);
        return result with { Errors = [.. result.Errors, .. errors.Errors], Configuration = errors.HasNoErrors ? configuration : null };
    }

    // As with the key file, a missing secret file is only a warning. The daemon starts anyway, and a node that cannot be fenced is reported
    // as a problem.
    private static ConfigurationResult CheckSecretFiles(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        var warnings = new List<ConfigurationWarning>(result.Warnings);
        var errors = new List<ConfigurationError>(result.Errors);
        foreach (var file in configuration.Nodes.SelectMany(static node => node.FencingLevels).SelectMany(static level => level)
            .SelectMany(static device => device.SecretFiles.Values.Append(device.SecretFile)).OfType<string>().Distinct())
        {
            try
            {
                if (SecretFilePermissions.CheckPermissions(file, "the fence device's secret file") is { } reason)
                    errors.Add(new ConfigurationError(file, 0, 0, "", reason));
            }
            catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
            {
                warnings.Add(new ConfigurationWarning(
                    WarningKind.MissingOnHost, file, 0, 0, "",
                    $"the fence device's secret file does not exist on this host, so this node cannot use the device. "
                    + $"Copy the file from another node, or create it: (umask 077; cat > {file})")
                { MissingSecret = file });
            }
            catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
            {
                warnings.Add(new ConfigurationWarning(
                    WarningKind.NotChecked, file, 0, 0, "",
                    $"the fence device's secret file cannot be checked: {failed.Message} Run the check as root."));
            }
        }
        return new ConfigurationResult(errors.Count == 0 ? configuration : null, errors, warnings);
    }

    // As with the key file, a missing certificate file is only a warning here, but the daemon will not start without it.
    private static ConfigurationResult CheckCertificates(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        var warnings = new List<ConfigurationWarning>(result.Warnings);
        var errors = new List<ConfigurationError>(result.Errors);
        if (configuration.Api.Tcp is not null)
            CheckTlsFiles(configuration.Api.Tls, "api.tls", "api.tcp is set", "remote clients will be rejected");
        if (configuration.Quorum.Witness?.Tls is { } witnessFiles)
            CheckTlsFiles(witnessFiles, "quorum.witness", "a witness is configured", "the witness will reject this node");
        return new ConfigurationResult(errors.Count == 0 ? configuration : null, errors, warnings);

        void CheckTlsFiles(TlsFiles files, string path, string reason, string consequence)
        {
            string[] missing = [.. new[] { files.Authorities, files.Certificate, files.Key }.Where(file => !File.Exists(file))];
            warnings.AddRange(
                missing.Select(file =>
                    new ConfigurationWarning(
                        WarningKind.MissingOnHost, file, 0, 0, "",
                        $"the file does not exist on this host. The daemon will not start without it, because {reason}. "
                        + $"Create it with mbr ca issue.")));
            if (missing.Length > 0) return;
            try
            {
                var until = TlsIdentity.Load(files).ExpiresAt;
                if (until <= DateTime.UtcNow)
                    warnings.Add(new ConfigurationWarning(
                        WarningKind.Certificate, files.Certificate, 0, 0, "",
                        $"the certificate or one of its CA certificates expired on {until:yyyy-MM-dd}, so {consequence}. "
                        + $"Issue a new certificate with mbr ca issue."));
            }
            catch (TlsFileException error)
            {
                errors.Add(new ConfigurationError(configuration.FilePath, 0, 0, path, error.Message));
            }
        }
    }
}
