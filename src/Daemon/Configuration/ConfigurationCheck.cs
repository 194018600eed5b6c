using Membership.Grpc.Tls;

namespace Membership.Daemon.Configuration;

/// <summary>Loads and validates the configuration and key files, at startup and for <c>--check-config</c>.</summary>
internal static class ConfigurationCheck
{
    /// <summary>Runs <c>--check-config</c>: prints the errors, warnings and, if requested, the effective values. Returns the exit code.</summary>
    public static async Task<int> RunAsync(CommandLine line, TextWriter output, TextWriter errors)
    {
        var result = WithNetworks(WithCertificates(WithSecrets(WithKeys(await ReadWithAgentsAsync(line.ConfigFile, line.Node)))));
        if (line.Json) output.WriteLine(EffectiveConfiguration.Json(line.ConfigFile, result, line.Node ?? OwnNode.OfThisMachine(result.Configuration?.Nodes ?? [])?.Name, line.Effective));
        else
        {
            foreach (var mistake in result.Mistakes) errors.WriteLine(mistake);
            foreach (var warning in result.Warnings) errors.WriteLine($"{warning} (warning)");
            if (line.Effective && result.Configuration is { } configuration) output.Write(EffectiveConfiguration.Text(configuration));
            else if (result.Configuration is { } good) output.WriteLine($"{line.ConfigFile}: valid: cluster {good.Cluster}, {Counted.Of(good.Nodes.Count, "node")}, timing {good.Timing.Profile}");
        }
        return result.Mistakes.Count == 0 ? ExitCode.Ok : ExitCode.Configuration;
    }

    // A file that uses fence agents is parsed a second time with the agents' metadata, so that parameter errors get a source location.
    private static async Task<ConfigurationResult> ReadWithAgentsAsync(string file, string? self)
    {
        var result = Read(file, self);
        if (result.Configuration is not { } configuration || configuration.Nodes.All(static node => node.Fence.Count == 0)) return result;
        var agents = await AgentQuestions.AskAsync(configuration, AgentQuestions.Timeout);
        result = Read(file, self, agents);
        var isError = FenceReview.Of(configuration, agents, FenceReview.IsExposed(file))
            .ToLookup(static finding => finding.Risk == FenceRisk.FalseOff, finding => finding.In(file));
        return new ConfigurationResult(
            isError.Contains(true) ? null : result.Configuration,
            [.. result.Mistakes, .. isError[true]],
            [.. result.Warnings, .. isError[false]]);
    }

    /// <summary>Reloads the configuration of a running daemon. An unreadable file is returned as an ordinary configuration error.</summary>
    public static ConfigurationResult ReadAgain(string file)
    {
        try
        {
            return ConfigurationReader.ReadFile(file, null);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return new ConfigurationResult(null, [new Mistake(file, 0, 0, "", WhyUnreadable(file, unreadable))], []);
        }
    }

    /// <summary>Loads the configuration at startup.</summary>
    /// <exception cref="StartException">Exit code 78: the file cannot be read.</exception>
    public static ConfigurationResult Read(string file, string? self, IReadOnlyDictionary<string, AgentAnswer>? agents = null)
    {
        try
        {
            return ConfigurationReader.ReadFile(file, self, agents);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new StartException(ExitCode.Configuration, $"{file}: {WhyUnreadable(file, unreadable)}");
        }
    }

    private static string WhyUnreadable(string file, Exception reason) => reason is FileNotFoundException or DirectoryNotFoundException
        ? "the configuration file does not exist. Copy it from another node, or specify its path with --config FILE."
        : $"the configuration file cannot be read: {reason.Message} Check its owner and mode: ls -l {file}";

    // This is only a warning, because a host that routes between the two networks may be set up this way on purpose.
    private static ConfigurationResult WithNetworks(ConfigurationResult result) => result.Configuration is not { } configuration ? result : result with
    {
        Warnings = [.. result.Warnings, .. LinkNetworks.Mixed([.. configuration.Nodes.Select(static node => (node.Name, node.Links))], LinkNetworks.OfThisMachine()).Select(text => new Mistake(configuration.File, 0, 0, "nodes", $"{text}."))],
    };

    // A missing key file is only a warning, because configurations are also checked on hosts that have no secrets.
    private static ConfigurationResult WithKeys(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        if (!File.Exists(configuration.KeyFile))
            return result with { Warnings = [.. result.Warnings, new Mistake(configuration.KeyFile, 0, 0, "", "the key file does not exist on this host. The daemon will not start without it.")] };
        var mistakes = new MistakeList(configuration.KeyFile);
        KeyFile.Read(configuration.KeyFile, mistakes);
        return result with { Mistakes = [.. result.Mistakes, .. mistakes.Mistakes], Configuration = mistakes.IsEmpty ? configuration : null };
    }

    // As with the key file, a missing secret file is only a warning. The daemon starts anyway, and a node that cannot be fenced is reported as a problem.
    private static ConfigurationResult WithSecrets(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        var warnings = new List<Mistake>(result.Warnings);
        var mistakes = new List<Mistake>(result.Mistakes);
        foreach (var file in configuration.Nodes.SelectMany(static node => node.Fence).SelectMany(static level => level)
            .SelectMany(static device => device.SecretFiles.Values.Append(device.SecretFile)).OfType<string>().Distinct())
        {
            try
            {
                if (FileOwner.WhyUnsafe(file, "the fence device's secret file") is { } why) mistakes.Add(new Mistake(file, 0, 0, "", why));
            }
            catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
            {
                warnings.Add(new Mistake(file, 0, 0, "", $"the fence device's secret file does not exist on this host, so this node cannot use the device. Copy the file from another node, or create it: (umask 077; cat > {file})"));
            }
            catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
            {
                warnings.Add(new Mistake(file, 0, 0, "", $"the fence device's secret file cannot be checked: {failed.Message} Run the check as root."));
            }
        }
        return new ConfigurationResult(mistakes.Count == 0 ? configuration : null, mistakes, warnings);
    }

    // As with the key file, a missing certificate file is only a warning here, but the daemon will not start without it.
    private static ConfigurationResult WithCertificates(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        var warnings = new List<Mistake>(result.Warnings);
        var mistakes = new List<Mistake>(result.Mistakes);
        if (configuration.Api.Tcp is not null) Look(configuration.Api.Tls, "api.tls", "api.tcp is set", "remote clients will be rejected");
        if (configuration.Quorum.Witness is { } witness) Look(witness.Tls, "quorum.witness", "a witness is configured", "the witness will reject this node");
        return new ConfigurationResult(mistakes.Count == 0 ? configuration : null, mistakes, warnings);

        void Look(TlsFiles files, string path, string why, string then)
        {
            string[] missing = [.. new[] { files.Authorities, files.Certificate, files.Key }.Where(file => !File.Exists(file))];
            warnings.AddRange(missing.Select(file => new Mistake(file, 0, 0, "", $"the file does not exist on this host. The daemon will not start without it, because {why}. Create it with mbr ca issue.")));
            if (missing.Length > 0) return;
            try
            {
                var until = TlsIdentity.Load(files).ExpiresAt;
                if (until <= DateTime.UtcNow)
                    warnings.Add(new Mistake(files.Certificate, 0, 0, "", $"the certificate or one of its CA certificates expired on {until:yyyy-MM-dd}, so {then}. Issue a new certificate with mbr ca issue."));
            }
            catch (TlsFileException unusable)
            {
                mistakes.Add(new Mistake(configuration.File, 0, 0, path, unusable.Message));
            }
        }
    }
}
