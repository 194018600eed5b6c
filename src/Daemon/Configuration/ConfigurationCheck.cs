using Membership.Grpc.Tls;

namespace Membership.Daemon.Configuration;

/// <summary>Reads configuration and keys, for a start and for <c>--check-config</c>.</summary>
internal static class ConfigurationCheck
{
    /// <summary>Prints what is wrong, or the effective values; returns the exit code.</summary>
    public static async Task<int> RunAsync(CommandLine line, TextWriter output, TextWriter errors)
    {
        var result = WithNetworks(WithCertificates(WithSecrets(WithKeys(await ReadWithAgentsAsync(line.ConfigFile, line.Node)))));
        if (line.Json) output.WriteLine(EffectiveConfiguration.Json(line.ConfigFile, result, line.Node ?? OwnNode.OfThisMachine(result.Configuration?.Nodes ?? [])?.Name, line.Effective));
        else
        {
            foreach (var mistake in result.Mistakes) errors.WriteLine(mistake);
            foreach (var warning in result.Warnings) errors.WriteLine($"{warning} (warning)");
            if (line.Effective && result.Configuration is { } configuration) output.Write(EffectiveConfiguration.Text(configuration));
            else if (result.Configuration is { } good) output.WriteLine($"{line.ConfigFile}: good: cluster {good.Cluster}, {Counted.Of(good.Nodes.Count, "node")}, timing {good.Timing.Profile}");
        }
        return result.Mistakes.Count == 0 ? ExitCode.Ok : ExitCode.Configuration;
    }

    // Twice, where it names fence agents: what they say of themselves belongs to places in the file.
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

    /// <summary>Reads the configuration of a daemon that runs. That the file cannot be read is a mistake like others.</summary>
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

    /// <summary>Reads the configuration of a node that starts.</summary>
    /// <exception cref="StartException">78: the file cannot be read.</exception>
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
        ? "the configuration file does not exist. Copy it from another node, or name it with --config FILE."
        : $"the configuration file cannot be read: {reason.Message} Check its owner and mode: ls -l {file}";

    // A warning only: a machine that routes between the two networks may have good reasons.
    private static ConfigurationResult WithNetworks(ConfigurationResult result) => result.Configuration is not { } configuration ? result : result with
    {
        Warnings = [.. result.Warnings, .. LinkNetworks.Mixed([.. configuration.Nodes.Select(static node => (node.Name, node.Links))], LinkNetworks.OfThisMachine()).Select(text => new Mistake(configuration.File, 0, 0, "nodes", $"{text}."))],
    };

    // A missing key file is a warning here: configurations are also checked where no secrets are.
    private static ConfigurationResult WithKeys(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        if (!File.Exists(configuration.KeyFile))
            return result with { Warnings = [.. result.Warnings, new Mistake(configuration.KeyFile, 0, 0, "", "the key file does not exist here: the daemon will not start without it.")] };
        var mistakes = new MistakeList(configuration.KeyFile);
        KeyFile.Read(configuration.KeyFile, mistakes);
        return result with { Mistakes = [.. result.Mistakes, .. mistakes.Mistakes], Configuration = mistakes.IsEmpty ? configuration : null };
    }

    // As with keys. A daemon starts in any case: who cannot be switched off is a problem of its own.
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
                if (FileOwner.WhyUnsafe(file, "the file with a password") is { } why) mistakes.Add(new Mistake(file, 0, 0, "", why));
            }
            catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
            {
                warnings.Add(new Mistake(file, 0, 0, "", $"the file with a password does not exist here: this node could not switch the machine off. Copy it from another node, or make it: (umask 077; cat > {file})"));
            }
            catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
            {
                warnings.Add(new Mistake(file, 0, 0, "", $"the file with a password cannot be looked at: {failed.Message} Look as root."));
            }
        }
        return new ConfigurationResult(mistakes.Count == 0 ? configuration : null, mistakes, warnings);
    }

    // As with keys: missing files are a warning here, and the daemon will not start without them.
    private static ConfigurationResult WithCertificates(ConfigurationResult result)
    {
        if (result.Configuration is not { } configuration) return result;
        var warnings = new List<Mistake>(result.Warnings);
        var mistakes = new List<Mistake>(result.Mistakes);
        if (configuration.Api.Tcp is not null) Look(configuration.Api.Tls, "api.tls", "api.tcp is set", "clients of other machines are refused");
        if (configuration.Quorum.Witness is { } witness) Look(witness.Tls, "quorum.witness", "there is a witness", "the witness refuses this node");
        return new ConfigurationResult(mistakes.Count == 0 ? configuration : null, mistakes, warnings);

        void Look(TlsFiles files, string path, string why, string then)
        {
            string[] missing = [.. new[] { files.Authorities, files.Certificate, files.Key }.Where(file => !File.Exists(file))];
            warnings.AddRange(missing.Select(file => new Mistake(file, 0, 0, "", $"does not exist here: the daemon will not start without it, because {why}. Make it with mbr ca issue.")));
            if (missing.Length > 0) return;
            try
            {
                var until = TlsIdentity.Load(files).ExpiresAt;
                if (until <= DateTime.UtcNow)
                    warnings.Add(new Mistake(files.Certificate, 0, 0, "", $"the certificate has ended on {until:yyyy-MM-dd}, or an authority that it needs has: {then}. Make a new one with mbr ca issue."));
            }
            catch (TlsFileException unusable)
            {
                mistakes.Add(new Mistake(configuration.File, 0, 0, path, unusable.Message));
            }
        }
    }
}
