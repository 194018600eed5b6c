using System.Text;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Keeper.Installation;

/// <summary>Validates an installation request, and decides which files it replaces and in which order.</summary>
/// <remarks>Refusals and failures are thrown as <see cref="ResourceException"/> or <see cref="IOException"/>.</remarks>
internal static class ConfigurationInstallation
{
    private const int NameBytesMax = 200;

    /// <summary>Checks the marker, the present files and the free space, and changes nothing.</summary>
    public static void Check(KeeperCommand.CheckInstall command)
    {
        using var directory = Open(command.ConfigurationFile, command.SizeBytes, out var name);
        directory.RequireRoom(command.SizeBytes + (ReadIfEdited(directory, name)?.Length ?? 0));
    }

    /// <summary>Installs the files. The installed version comes last, so the daemon repeats an interrupted installation.</summary>
    /// <param name="afterOperation">Called after each file operation, which is where a crash can interrupt the work.</param>
    public static void Run(KeeperCommand.Install command, Action<string> log, Action? afterOperation = null)
    {
        RequireInTime(command.Until);
        if (InstalledVersion.Parse(command.Version) is not { } version || version.FileDigest != InstalledVersion.DigestOf(command.Content))
            throw new ResourceException("the configuration file does not match the digest of its version.");
        var sizeBytes = command.Content.Length + command.Secrets.Values.Sum(static content => content.LongLength);
        using var directory = Open(command.ConfigurationFile, sizeBytes, out var name);
        foreach (var secret in command.Secrets.Keys)
        {
            RequirePlainName(secret);
            if (secret == name || secret.StartsWith(name + InstalledVersion.CopyInfix, StringComparison.Ordinal))
                throw ReservedNameError(secret);
        }

        var aside = ReadIfEdited(directory, name) is { } edited && !VersionStamp.HaveSameContent(edited, command.Content)
            ? new FileReplacement(InstalledVersion.NameCopy(name, edited), edited)
            : null;
        List<FileReplacement> files =
        [
            .. command.Secrets.Select(static secret => new FileReplacement(secret.Key, secret.Value)),
            new(name, command.Content, KeepsPermissions: true),
            new(ManagedDirectory.InstalledVersionName, Encoding.UTF8.GetBytes(version.Format())),
        ];
        if (aside is not null) files.Insert(0, aside);
        RequireNoKeyFile(directory.Location, files, command.KeyFiles);
        directory.Replace(files, afterOperation);
        log($"installed version {version.Version} of {command.ConfigurationFile}"
            + (aside is null ? "" : $"; the locally edited file was saved as {aside.Name}"));
    }

    /// <summary>Replaces the key file, which keeps its owner and mode.</summary>
    public static void ReplaceKeys(KeeperCommand.InstallKeys command)
    {
        RequireInTime(command.Until);
        using var directory = Open(command.ConfigurationFile, command.Content.Length, out var name);
        RequirePlainName(command.Name);
        if (command.Name == name) throw ReservedNameError(name);
        directory.Replace([new FileReplacement(command.Name, command.Content, KeepsPermissions: true)], null);
    }

    /// <summary>Needs no marker, because it only takes permissions away.</summary>
    public static void Restrict(KeeperCommand.RestrictConfiguration command) => PrivateFile.Restrict(command.ConfigurationFile);

    /// <summary>Deletes the unedited files that the new record lacks. The record comes last, so an interruption forgets none.</summary>
    public static void ReplaceSecrets(KeeperCommand.InstallSecrets command, Action<string> log)
    {
        RequireInTime(command.Until);
        var content = Encoding.UTF8.GetBytes(command.Record);
        var next = InstalledSecrets.Parse(content) ?? throw new ResourceException("the record of the secrets is damaged.");
        using var directory = Open(command.ConfigurationFile, next.Files.Values.Sum(static each => each.Content?.Length ?? 0), out _);
        var previous = InstalledSecrets.Parse(directory.Read(InstalledSecrets.FileName) ?? []);
        foreach (var (name, secret) in previous?.Files.ExceptBy(next.Files.Keys, static each => each.Key) ?? [])
        {
            RequirePlainName(name);
            if (directory.DeleteIfUnchanged(name, secret.Digest)) log($"deleted the secret file {name}, which no kept version needs");
        }

        directory.Replace([new FileReplacement(InstalledSecrets.FileName, content)], null);
    }

    private static void RequireInTime(long until)
    {
        if (LeasePage.MonotonicNowNs >= until) throw new ResourceException("the request expired before the keeper could begin.");
    }

    private static TrustedDirectory Open(string configurationFile, long sizeBytes, out string name)
    {
        if (KeeperDirectory.CheckInstallSize(sizeBytes) is { } error) throw new ResourceException(error);
        if (!Path.IsPathRooted(configurationFile) || configurationFile.Any(char.IsControl))
            throw new ResourceException($"\"{configurationFile}\" is not a valid absolute path.");
        name = Path.GetFileName(configurationFile);
        RequirePlainName(name);
        return TrustedDirectory.Open(new ManagedDirectory(configurationFile).Location);
    }

    /// <summary>Returns the present configuration file, or null if it is missing or unchanged since its installation.</summary>
    private static byte[]? ReadIfEdited(TrustedDirectory directory, string name)
    {
        var installed = InstalledVersion.Parse(Encoding.UTF8.GetString(directory.Read(ManagedDirectory.InstalledVersionName) ?? []));
        return directory.Read(name) is { } content && InstalledVersion.DigestOf(content) != installed?.FileDigest ? content : null;
    }

    private static void RequirePlainName(string name)
    {
        if (name is "" or "." or ".." || name.Any(static c => c == '/' || char.IsControl(c))
            || Encoding.UTF8.GetByteCount(name) > NameBytesMax)
            throw new ResourceException($"\"{name}\" is not a plain file name of at most {NameBytesMax} bytes.");
        if (name is ManagedDirectory.MarkerName or ManagedDirectory.InstalledVersionName or InstalledSecrets.FileName
            || name.StartsWith(TrustedDirectory.TemporaryPrefix, StringComparison.Ordinal))
            throw ReservedNameError(name);
    }

    private static void RequireNoKeyFile(string location, List<FileReplacement> files, IReadOnlyList<string> keyFiles)
    {
        var keys = keyFiles.Select(Resolve).ToHashSet(StringComparer.Ordinal);
        if (files.Find(file => keys.Contains(Resolve(Path.Join(location, file.Name)))) is { } key)
            throw new ResourceException($"{key.Name} is a key file, which is never replaced. Choose another name.");

        static string Resolve(string path) => FileCalls.ResolvePath(path) ?? path;
    }

    private static ResourceException ReservedNameError(string name) => new($"the file name {name} is reserved. Choose another name.");
}
