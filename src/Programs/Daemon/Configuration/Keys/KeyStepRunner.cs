using Membership.Configuration;
using Membership.Daemon.Keeper;
using Membership.Daemon.Views;
using Membership.Distribution;
using Membership.Links;

namespace Membership.Daemon.Configuration.Keys;

/// <summary>Carries out this node's part in a key rotation, one step at a time.</summary>
internal sealed class KeyStepRunner(
    DaemonContext node, ConfigurationFiles source, IConfigurationInstaller installer, ConfigurationReloader reload) : IDisposable
{
    private KeySealer? _sealer;   // from the survey to the next step

    public async Task<DistributionTaskResult> RunAsync(DistributionMessage.KeyStep step, CancellationToken cancellationToken) =>
        step.Phase switch
        {
            KeyPhase.Offer => new(await AcceptAsync(step, cancellationToken)),
            KeyPhase.Survey => await SurveyAsync(cancellationToken),
            _ => new(await ChangeAsync(step, cancellationToken)),
        };

    public void Dispose() => _sealer?.Dispose();

    /// <summary>A key that the operator has copied here but not loaded yet is accepted now, so the order of the reloads is free.</summary>
    private async Task<string?> AcceptAsync(DistributionMessage.KeyStep offer, CancellationToken cancellationToken)
    {
        var loaded = reload.Keys;
        if (loaded.Any(IsOffered)) return null;
        if (ReadFile().FirstOrDefault(IsOffered) is not { } copied) return "it does not have that key";
        if (loaded.Count == ClusterKey.KeysMax || loaded.Any(key => key.Id == copied.Id)) return "it has not loaded that key";
        await reload.InstallKeysAsync([.. loaded, copied with { Active = false }], cancellationToken);
        return null;

        bool IsOffered(ClusterKey key) => key.Id == offer.KeyId && !key.IsRetired && KeySealer.GetFingerprint(key) == offer.Digest;
    }

    private async Task<DistributionTaskResult> SurveyAsync(CancellationToken cancellationToken)
    {
        var location = source.Directory.Location;
        if (Path.GetDirectoryName(reload.KeyFilePath) != location || new FileInfo(reload.KeyFilePath).LinkTarget is not null)
            return new($"{reload.KeyFilePath} is not a regular file in {location}, so the key must be rotated by hand");

        // The keeper works in order, so an earlier write whose answer was late is on disk when this check returns.
        if (await installer.CheckAsync(source.Directory, KeyFile.FileBytesMax, cancellationToken) is { } error) return new(error);
        _sealer?.Dispose();
        _sealer = new KeySealer();
        return new(Keys: KeyInventory.Of([.. reload.Keys, .. ReadFile()], _sealer.PublicKey));
    }

    private async Task<string?> ChangeAsync(DistributionMessage.KeyStep step, CancellationToken cancellationToken)
    {
        using var sealer = _sealer;
        _sealer = null;
        var envelope = step.Envelopes.FirstOrDefault(each => each.Node == node.LocalNodeId)?.Content;
        if ((step.Phase == KeyPhase.Add ? sealer?.Open(envelope) : []) is not { } secret) return "it cannot decrypt the new key";

        // A reload that overlapped the previous step may have loaded the file from before it.
        ClusterKey[] present = [.. reload.Keys.UnionBy(ReadFile().Select(static key => key with { Active = false }), static key => key.Id)];
        var witnessKeyIds = new[] { node.CurrentConfiguration.Value, reload.Offered }
            .Select(static each => each.Quorum.Witness?.Enrollment?.KeyId).OfType<byte>().ToList();
        if (KeyRingChange.Apply(present, step, secret, witnessKeyIds) is not { } keys) return "its key file was changed meanwhile";
        var (text, errors) = (KeyFile.Format(keys), new ConfigurationErrorList(reload.KeyFilePath));
        KeyFile.Parse(reload.KeyFilePath, System.Text.Encoding.UTF8.GetBytes(text), errors);
        if (!errors.HasNoErrors) return errors.Errors[0].Text;
        if (await installer.InstallKeysAsync(source.Directory, Path.GetFileName(reload.KeyFilePath), text, cancellationToken) is { } error)
            return error;
        source.SaveKeys(() => keys);
        await reload.InstallKeysAsync(keys, cancellationToken);
        return null;
    }

    /// <summary>A damaged key file has no keys. The rotation replaces it.</summary>
    private IReadOnlyList<ClusterKey> ReadFile() => ConfigurationFiles.ReadKeys(reload.KeyFilePath, out _) ?? [];
}
