using Google.Protobuf;
using Membership.Changes.Editing;
using Membership.Configuration;
using Membership.Settings;
using Membership.Text;
using Membership.V1;

namespace Membership.Changes;

/// <summary>A whole configuration file that an operator has prepared in any directory. No node uses it before the commit.</summary>
/// <param name="Location">The path of the file.</param>
public sealed record DraftFile(string Location, byte[] Content)
{
    private static readonly string[] WitnessPath = ["quorum", "witness"];

    /// <summary>Returns the draft with the witness of the installed file, unless it has its own.</summary>
    public DraftFile WithWitnessOf(string installedFile, string installedText)
    {
        if (new YamlEditor(installedFile, installedText).Find(WitnessPath) is not { } witness) return this;
        var isValid = IsValid(Content);
        try
        {
            var editor = new YamlEditor(Location, TextFileDecoder.Decode(Content));
            if (editor.Find(WitnessPath) is not null) return this;
            var merged = System.Text.Encoding.UTF8.GetBytes(editor.With(WitnessPath, witness).Text);

            // The draft's own errors are reported with its own line numbers.
            return isValid || IsValid(merged) ? this with { Content = merged } : this;
        }
        catch (ChangeException) when (!isValid)
        {
            return this;
        }

        bool IsValid(byte[] content) => ConfigurationReader.Read(installedFile, content, null).Configuration is not null;
    }

    /// <summary>Throws if the draft was copied before a change that it would undo.</summary>
    public async Task ThrowIfOutdatedAsync(ConfigurationClient client, ManagedConfiguration state, CancellationToken cancellationToken)
    {
        if (VersionStamp.Find(Content) is not { } stamp || stamp.Version == state.InstalledVersion) return;
        var active = await ReadAsync(state.InstalledVersion) ?? (state.Edited ? null : state.FileContent.ToByteArray());
        var latest = active is null ? null : VersionStamp.Find(active);

        // A restore keeps the stamp and numbers the versions from 0 again. A version that an earlier release commits keeps it too.
        if (latest == stamp || (latest is null && stamp.Version > state.InstalledVersion)) return;
        if (active is not null && VersionStamp.HaveSameContent(Content, active)) return;
        if (latest is { Draft.Length: > 0 } && latest.Draft == Identify(state)) return;

        // An earlier version that stands unchanged in place of the node's own file is a rollback.
        if (IsOwnFile(state) && (await ReadAsync(stamp.Version))?.SequenceEqual(Content) == true) return;
        throw new ChangeException(
            ChangeError.Conflict,
            $"{Location} is a copy of version {stamp.Version}, but version {state.InstalledVersion} is active. "
            + $"To replace the changes in between, add --base {state.InstalledVersion}");

        async Task<byte[]?> ReadAsync(ulong version) =>
            (await client.FindBundleAsync(version, includeSecrets: false, cancellationToken))?.File;
    }

    /// <summary>Returns the change that installs the draft and the secret files beside it.</summary>
    /// <param name="state">A state that was read with its files.</param>
    /// <param name="mayOverwrite">Whether the change may replace this node's pending edits.</param>
    public async Task<ConfigurationChange> CreateChangeAsync(
        ConfigurationClient client, ManagedConfiguration state, bool mayOverwrite, CancellationToken cancellationToken)
    {
        try
        {
            var (secrets, foreign) = DraftSecrets.Read(Location, Content, state.File);
            if (!mayOverwrite && secrets.Count > 0)
                ThrowIfReplacesEdit(state, secrets, await client.FindBundleAsync(state.InstalledVersion, cancellationToken));
            return new ConfigurationChange(ByteString.CopyFrom(Content), state.InstalledVersion)
            {
                Secrets = secrets,
                DraftId = Identify(state),
                Warnings = [.. foreign.Select(static path => $"{path} is not used, because it is a link or belongs to another user.")],
            };
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ChangeException(ChangeError.Refused, $"a secret file cannot be read: {error.Message.TrimEnd('.')}", inner: error);
        }
    }

    private bool IsOwnFile(ManagedConfiguration state) => Path.GetFullPath(Location) == state.File;

    /// <summary>The node's own file needs no id, because each installation gives it the new stamp.</summary>
    private string Identify(ManagedConfiguration state) =>
        IsOwnFile(state) ? "" : VersionStamp.Find(Content)?.IdentifyDraft(Environment.MachineName, Path.GetFullPath(Location)) ?? "";

    /// <summary>The other members protect their own edits.</summary>
    private static void ThrowIfReplacesEdit(
        ManagedConfiguration state, IReadOnlyDictionary<string, byte[]> secrets, BundleContent? installed)
    {
        foreach (var (name, secret) in secrets)
        {
            var path = Path.Join(Path.GetDirectoryName(state.File), name);
            if (BundledSecrets.Read(path) is not { } own || own.SequenceEqual(secret)) continue;
            if (state.InstalledVersion == 0)
                throw new ChangeException(
                    ChangeError.Refused,
                    $"{path} is in no version yet, so each node may have its own. Commit the present files first with mbr config apply, "
                    + "or add --overwrite");
            if (installed?.Secrets.GetValueOrDefault(name)?.SequenceEqual(own) != true)
                throw new ChangeException(ChangeError.PendingEdit, "add --overwrite", path);
        }
    }
}
