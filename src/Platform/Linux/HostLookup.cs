using System.Net;
using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>The result of resolving a host name with getaddrinfo(3).</summary>
/// <remarks>
/// <see cref="Dns"/> is unsuitable: it adds the addresses of all interfaces to the answer for the host's own name, and it blocks threads of
/// the pool while a name server is silent.
/// </remarks>
/// <param name="Addresses">The addresses of both IP versions. Empty after an error.</param>
/// <param name="Error">The resolver's error message, or null on success.</param>
public sealed partial record HostLookup(IReadOnlyList<IPAddress> Addresses, string? Error = null)
{
    private const int V4AddressOffset = 4;
    private const int V6AddressOffset = 8;

    /// <summary>Resolves a name on a thread of its own. The timeouts of resolv.conf(5) apply.</summary>
    public static Task<HostLookup> ResolveAsync(string name) =>
        Task.Factory.StartNew(() => Resolve(name), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static unsafe HostLookup Resolve(string name)
    {
        var hints = new AddressListEntry { SocketType = Libc.SockDgram };
        AddressListEntry* first;
        var code = GetAddresses(name, null, &hints, &first);
        if (code != 0) return new HostLookup([], Marshal.PtrToStringUTF8(DescribeError(code)) ?? "unknown error");
        List<IPAddress> addresses = [];
        for (var entry = first; entry != null; entry = entry->Next)
        {
            if (entry->Family == Libc.AfInet) addresses.Add(new IPAddress(new ReadOnlySpan<byte>(entry->Address + V4AddressOffset, 4)));
            if (entry->Family == Libc.AfInet6) addresses.Add(new IPAddress(new ReadOnlySpan<byte>(entry->Address + V6AddressOffset, 16)));
        }

        FreeAddresses(first);
        return new HostLookup([.. addresses.Distinct()]);
    }

    [LibraryImport("libc", EntryPoint = "getaddrinfo", StringMarshalling = StringMarshalling.Utf8)]
    private static unsafe partial int GetAddresses(string name, string? service, AddressListEntry* hints, AddressListEntry** first);

    [LibraryImport("libc", EntryPoint = "freeaddrinfo")]
    private static unsafe partial void FreeAddresses(AddressListEntry* first);

    [LibraryImport("libc", EntryPoint = "gai_strerror")]
    private static partial nint DescribeError(int code);

    /// <summary>struct addrinfo.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private unsafe struct AddressListEntry
    {
        public int Flags;
        public int Family;
        public int SocketType;
        public int Protocol;
        public uint AddressLength;
        public byte* Address;
        public byte* CanonicalName;
        public AddressListEntry* Next;
    }
}
