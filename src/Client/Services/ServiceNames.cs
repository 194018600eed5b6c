using System.Globalization;
using System.Text;

namespace Membership.Client;

/// <summary>Maps the instances of services to locks: an instance is the exclusive holder of <c>@service/NAME/INSTANCE</c>.</summary>
internal static class ServiceNames
{
    public const string LockPrefix = "@service/";
    public const int NameBytesMax = 120;

    /// <summary>Leaves room in the lock's value for a fencing token.</summary>
    public const int ValueBytesMax = 200;

    /// <summary>Returns the reason that a text cannot name a service or an instance, or null.</summary>
    public static string? Check(string name) =>
        Encoding.UTF8.GetByteCount(name) is 0 or > NameBytesMax || name.Any(static letter => letter == '/' || char.IsControl(letter))
            ? $"the name of a service or an instance must have 1 to {NameBytesMax} bytes of UTF-8, without / or control characters"
            : null;

    /// <summary>Returns the reason that a text cannot be an instance's value, or null.</summary>
    public static string? CheckValue(string value) => Encoding.UTF8.GetByteCount(value) is 0 or > ValueBytesMax
        ? $"the value of an instance must have 1 to {ValueBytesMax} bytes of UTF-8"
        : null;

    /// <summary>Returns a lock value. It begins with the holder's token, because the next holder inherits it.</summary>
    public static byte[] EncodeValue(ulong token, string value) =>
        Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{token} {value}"));

    /// <summary>Returns the value of an instance, or null if the holder with this token has not written one yet.</summary>
    public static string? DecodeValue(ulong token, ReadOnlySpan<byte> lockValue) =>
        EncodeValue(token, "") is var prefix && lockValue.StartsWith(prefix) ? Encoding.UTF8.GetString(lockValue[prefix.Length..]) : null;

    /// <summary>Returns the common beginning of the lock names of a service.</summary>
    public static string GetPrefix(string service)
    {
        ArgumentNullException.ThrowIfNull(service);
        return Check(service) is { } error ? throw new ArgumentException(error, nameof(service)) : $"{LockPrefix}{service}/";
    }

    /// <summary>Splits a lock name. Returns null if it is not that of an instance.</summary>
    public static (string Service, string Instance)? Parse(string lockName) =>
        lockName.StartsWith(LockPrefix, StringComparison.Ordinal) && lockName[LockPrefix.Length..].Split('/') is [var service, var instance]
            ? (service, instance)
            : null;
}
