using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>Makes the calling thread access files as another user until it is disposed. It must not be held across an await.</summary>
/// <remarks>
/// A privileged process that works in a user's directory would otherwise follow that user's symbolic links with its own rights.
/// </remarks>
public readonly ref partial struct FileSystemIdentity
{
    private readonly uint _earlierUser;
    private readonly uint _earlierGroup;

    public FileSystemIdentity(UserAccount account)
    {
        (_earlierGroup, _earlierUser) = (SetGroup(account.GroupId), SetUser(account.Id));
        CoreFiles.Prevent();
    }

    public void Dispose()
    {
        _ = (SetUser(_earlierUser), SetGroup(_earlierGroup));
        CoreFiles.Prevent();
    }

    [LibraryImport("libc", EntryPoint = "setfsuid")]
    private static partial uint SetUser(uint user);

    [LibraryImport("libc", EntryPoint = "setfsgid")]
    private static partial uint SetGroup(uint group);
}
