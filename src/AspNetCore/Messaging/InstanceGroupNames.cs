using System.Runtime.CompilerServices;
using System.Text;

namespace Membership.AspNetCore.Messaging;

/// <summary>Names the process groups of an application.</summary>
internal static class InstanceGroupNames
{
    private const int ApplicationBytesMax = 64;

    public static void ValidateApplication(string name, [CallerArgumentExpression(nameof(name))] string? parameter = null)
    {
        ArgumentNullException.ThrowIfNull(name, parameter);
        if (Encoding.UTF8.GetByteCount(name) is 0 or > ApplicationBytesMax || name.Any(char.IsControl))
            throw new ArgumentException(
                $"The name must have 1 to {ApplicationBytesMax} bytes of UTF-8, without control characters.", parameter);
    }

    public static string ForHybridCache(string application) => $"@hybrid/{application}";

    /// <remarks>Unlike the full name of a generic type, its string contains no assembly version.</remarks>
    public static string ForHub(string application, Type hub) => $"@signalr/{application}/{hub}";
}
