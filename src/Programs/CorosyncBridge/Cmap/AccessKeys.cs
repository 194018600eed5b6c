using Membership.Corosync.Hosting;
using Membership.Linux;

namespace Membership.Corosync.Cmap;

/// <summary>Admits clients as corosync does: root, and the users and groups in the <c>uidgid</c> keys.</summary>
/// <param name="directory">corosync's configuration directory.</param>
internal sealed class AccessKeys(CmapStore store, string directory)
{
    private const string FilePrefix = "uidgid.config.";

    public bool IsAdmitted(uint user, uint group) => user == 0 || group == 0 || IsListed($"uid.{user}") || IsListed($"gid.{group}");

    /// <summary>Reads the <c>uid:</c> and <c>gid:</c> lines of corosync.conf and of the files in uidgid.d.</summary>
    public void LoadFiles()
    {
        var keys = new Dictionary<string, CmapValue>();
        var folder = Path.Combine(directory, "uidgid.d");
        try
        {
            string[] files = [Path.Combine(directory, "corosync.conf"), .. Directory.Exists(folder) ? Directory.GetFiles(folder) : []];
            foreach (var key in files.Where(File.Exists).SelectMany(ReadKeys)) keys[key] = CmapValue.Of(true);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            BridgeLog.Write($"cannot read all admitted users from {directory}: {failure.Message}");
        }

        store.Replace(store.ListKeys(FilePrefix), keys);
    }

    private static IEnumerable<string> ReadKeys(string file)
    {
        foreach (var line in File.ReadLines(file))
        {
            if (line.Split(':', 2, StringSplitOptions.TrimEntries) is not [("uid" or "gid") and var kind, var name]) continue;
            var id = uint.TryParse(name, out var number) ? number : kind == "uid" ? Accounts.FindUser(name)?.Id : Accounts.FindGroupId(name);
            if (id is null) BridgeLog.Write($"{file}: ignoring \"{kind}: {name}\", because there is no such account");
            else yield return $"{FilePrefix}{kind}.{id}";
        }
    }

    private bool IsListed(string account) =>
        CmapValue.Of(true).IsSameAs(store.Find($"uidgid.{account}")) || store.Find(FilePrefix + account) is not null;
}
