using System.Text;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Decides which distributed secrets a node uses, and which others it keeps. Does no I/O.</summary>
internal static class SecretRetention
{
    /// <summary>Returns the entries of the next record. The keeper deletes the files that leave it.</summary>
    /// <param name="inEffect">The secrets of the committed version.</param>
    /// <param name="kept">The stored versions, newest first. The files from before the first commit were not distributed.</param>
    /// <param name="previous">The present record, which also knows secrets whose versions have been dropped since.</param>
    /// <param name="activeSettings">The settings in use, such as those of a health check whose successor has not passed.</param>
    public static Dictionary<string, InstalledSecret> Plan(
        IReadOnlyDictionary<string, byte[]> inEffect, IReadOnlyList<(BundleContent Content, bool WasDistributed)> kept,
        InstalledSecrets? previous, IReadOnlyList<string> activeSettings)
    {
        var files = inEffect.ToDictionary(static each => each.Key, static each => Describe(each.Value) with { Content = each.Value });
        foreach (var (name, content) in kept.Where(static each => each.WasDistributed).SelectMany(static each => each.Content.Secrets))
            files.TryAdd(name, Describe(content));
        foreach (var (name, secret) in previous?.Files.Where(each => IsMentioned(each.Key)) ?? [])
            files.TryAdd(name, secret with { Content = null });
        return files;

        // Any mention counts, because a service may also get the file's path as an argument.
        bool IsMentioned(string name) => activeSettings.Any(text => text.Contains(name, StringComparison.Ordinal))
            || kept.Any(each => each.Content.File.AsSpan().IndexOf(Encoding.UTF8.GetBytes(name)) >= 0);
    }

    private static InstalledSecret Describe(byte[] content) => new(InstalledVersion.DigestOf(content), null);
}
