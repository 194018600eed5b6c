using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Membership.Grpc.Tls;
using Membership.Settings;
using Membership.Text;

namespace Membership.Cli.Access;

/// <summary>
/// <c>mbr ca</c>: manages a private certificate authority (CA) in a directory and issues node and client certificates. Never overwrites a
/// file.
/// </summary>
internal static class CaCommands
{
    private const string AuthorityFile = "ca.pem";
    private const string AuthorityKeyFile = "ca.key";
    private const int ValidityDaysMax = 36500;

    private const UnixFileMode FolderMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Builds <c>mbr ca init</c>.</summary>
    public static Command CreateInitCommand(CliHost host)
    {
        var folder = CreateDirectoryOption();
        var name = new Option<string>("--name")
        {
            Description = "Name of the certificate authority.",
            HelpName = "NAME",
            DefaultValueFactory = static _ => "membership",
        };
        var days = CreateDaysOption(3650);
        var json = CreateJsonOption();
        var command = new Command(
            "init",
            "Create a certificate authority (CA): the public certificate DIR/ca.pem and the private key DIR/ca.key (mode 0600).")
            {
                folder,
                name,
                days,
                json,
            };
        command.SetAction(parse =>
        {
            var directory = parse.GetRequiredValue(folder);
            var issued = CertificateAuthority.Create(parse.GetRequiredValue(name), host.Time.GetUtcNow(), ReadLifetime(parse, days));
            if (!Directory.Exists(directory)) TranslateFileErrors(directory, () => Directory.CreateDirectory(directory, FolderMode));
            var (certificate, key) = (Path.Combine(directory, AuthorityFile), Path.Combine(directory, AuthorityKeyFile));
            WriteKeyAndCertificate(key, issued, certificate);
            PrintResult(
                host, parse.GetValue(json), certificate, key, issued,
                $"Do not store {key} on the nodes: anyone who has it can impersonate any node or client.");
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>Builds <c>mbr ca issue</c>.</summary>
    public static Command CreateIssueCommand(CliHost host)
    {
        var commonName = new Argument<string>("NAME")
        {
            Description = "Common name of the certificate: the node name, or the client name used in api.roles (cert:NAME).",
        };
        var folder = CreateDirectoryOption();
        var node = new Option<bool>("--node")
        {
            Description = "Issue a node certificate, valid for serving and for calling other daemons (default: a client certificate).",
        };
        var names = new Option<string[]>("--san")
        {
            Description =
                "Subject alternative name: the IP address or DNS name of a node, or the URI or DNS name of a client. May be repeated.",
            HelpName = "NAME",
            AllowMultipleArgumentsPerToken = true,
        };
        var output = new Option<string?>("--out") { Description = "Output path, without the .pem and .key extensions.", HelpName = "PATH" };
        var days = CreateDaysOption(365);
        var json = CreateJsonOption();
        var command = new Command(
            "issue", "Issue a node or client certificate. Writes NAME.pem and NAME.key (mode 0600) to the CA directory, or to --out.")
        {
            commonName, folder, node, names, output, days, json,
        };
        command.SetAction(parse =>
        {
            var name = parse.GetRequiredValue(commonName);
            var subjectAlternativeNames = parse.GetValue(names) ?? [];
            ValidateNames(name, parse.GetValue(node), subjectAlternativeNames);
            using var authority = ReadAuthority(parse.GetRequiredValue(folder));
            EnsureAuthorityIsValid(host, authority, parse.GetRequiredValue(folder), ReadLifetime(parse, days));
            var use = parse.GetValue(node) ? CertificateUse.Node : CertificateUse.Client;
            var issued = CertificateAuthority.Issue(
                authority, use, name, subjectAlternativeNames, host.Time.GetUtcNow(), ReadLifetime(parse, days));
            var outputPath = parse.GetValue(output) ?? Path.Combine(parse.GetRequiredValue(folder), name);
            WriteKeyAndCertificate($"{outputPath}.key", issued, $"{outputPath}.pem");
            PrintResult(
                host, parse.GetValue(json), $"{outputPath}.pem", $"{outputPath}.key", issued,
                use == CertificateUse.Node
                    ? "Copy both files to the node, to the paths configured in api.tls."
                    : $"Grant a role with cert:{GetFirstCertificateName(issued)} in api.roles.");
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>Builds <c>mbr ca list</c>.</summary>
    public static Command CreateListCommand(CliHost host)
    {
        var folder = CreateDirectoryOption();
        var json = CreateJsonOption();
        var command = new Command("list", "List the certificates in the CA directory with their purpose and expiry date.") { folder, json };
        command.SetAction(parse =>
        {
            var directory = parse.GetRequiredValue(folder);
            var files = TranslateFileErrors(directory, () => Directory.GetFiles(directory, "*.pem")).Order(StringComparer.Ordinal);
            List<(string File, X509Certificate2 Certificate)> found =
            [
                .. files.Select(static file => (file, TranslateFileErrors(file, () => X509CertificateLoader.LoadCertificateFromFile(file))))
            ];
            if (parse.GetValue(json)) WriteJson(host, found);
            else WriteTable(host, found);
            found.ForEach(static each => each.Certificate.Dispose());
            return ExitCode.Ok;
        });
        return command;
    }

    private static Option<string> CreateDirectoryOption() =>
        new("--dir") { Description = "The directory of the certificate authority.", HelpName = "DIR", Required = true };

    private static Option<int> CreateDaysOption(int defaultDays) =>
        new("--days")
        {
            Description = "Validity period in days.",
            HelpName = "N",
            DefaultValueFactory = _ => defaultDays,
        };

    private static Option<bool> CreateJsonOption() => new("--json") { Description = "Write JSON instead of text." };

    private static TimeSpan ReadLifetime(ParseResult parse, Option<int> days) =>
        TimeSpan.FromDays(OptionValues.RequireInRange(parse, days, 1, ValidityDaysMax));

    private static void ValidateNames(string name, bool isNode, string[] subjectAlternativeNames)
    {
        if (name.Length is 0 or > 64 || !char.IsAsciiLetterOrDigit(name[0])
            || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_'))
            throw new CliException(ErrorCatalogue.BadName, ("option", "NAME"), ("value", name));
        foreach (var each in subjectAlternativeNames)
        {
            // .NET would read 010.0.0.1 as octal, giving 8.0.0.1.
            if (!CertificateAuthority.IsAlternative(each) || (IPAddress.TryParse(each, out _) && !NodeAddress.TryParse(each, out _)))
                throw new CliException(
                    ErrorCatalogue.InvalidCommandLine, ("problem", $"--san {each} is not an IP address, DNS name or URI"),
                    ("help", "mbr ca issue --help"));
        }
        if (isNode && subjectAlternativeNames.Length == 0)
            throw new CliException(
                ErrorCatalogue.InvalidCommandLine,
                ("problem", "a node certificate needs --san with the address or name that clients connect to; otherwise they reject it"),
                ("help", "mbr ca issue --help"));
    }

    private static X509Certificate2 ReadAuthority(string folder)
    {
        var (certificate, key) = (Path.Combine(folder, AuthorityFile), Path.Combine(folder, AuthorityKeyFile));
        return TranslateFileErrors(folder, () => X509Certificate2.CreateFromPemFile(certificate, key));
    }

    // A slightly slow clock is tolerated, because an issued certificate never starts before the CA certificate does.
    private static void EnsureAuthorityIsValid(CliHost host, X509Certificate2 authority, string folder, TimeSpan lifetime)
    {
        var (begin, end, now) =
            (authority.NotBefore.ToUniversalTime(), authority.NotAfter.ToUniversalTime(), host.Time.GetUtcNow().UtcDateTime);
        if (now + lifetime <= begin || now >= end)
            throw new CliException(
                ErrorCatalogue.CaCertificateNotValid, ("dir", folder), ("begin", FormatDate(begin)), ("end", FormatDate(end)),
                ("now", FormatDate(now)));
    }

    private static T TranslateFileErrors<T>(string file, Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", file), ("detail", error.Message));
        }
    }

    // Write the key first. Otherwise a failed key write would leave a certificate that looks usable.
    private static void WriteKeyAndCertificate(string keyFile, IssuedCertificate issued, string certificateFile)
    {
        if (File.Exists(certificateFile)) throw new CliException(ErrorCatalogue.FileExists, ("file", certificateFile));
        NewFile.Write(keyFile, issued.KeyPem, NewFile.SecretMode);
        NewFile.Write(certificateFile, issued.CertificatePem, NewFile.PublicMode);
    }

    private static string GetFirstCertificateName(IssuedCertificate issued)
    {
        using var certificate = X509Certificate2.CreateFromPem(issued.CertificatePem);
        return CertificateNames.Of(certificate)[0];   // An issued certificate always has a common name.
    }

    private static void PrintResult(CliHost host, bool json, string certificate, string key, IssuedCertificate issued, string nextStep) =>
        host.Out.WriteLine(json
            ? JsonText.Format(
                new IssuedCertificateJson(Path.GetFullPath(certificate), Path.GetFullPath(key), issued.NotAfter, issued.SerialNumber))
            : Escape.ForTerminal($"wrote {certificate} and {key} (mode 0600), valid until {FormatDate(issued.NotAfter)}. {nextStep}"));

    private static void WriteTable(CliHost host, List<(string File, X509Certificate2 Certificate)> found)
    {
        var table = new Table("FILE", "NAMES", "FOR", "UNTIL", "DAYS");
        foreach (var (file, certificate) in found)
        {
            table.AddRow(
                new StyledSpan(Path.GetFileName(file)), new StyledSpan(string.Join(", ", CertificateNames.Of(certificate))),
                new StyledSpan(GetPurpose(certificate)),
                new StyledSpan(FormatDate(certificate.NotAfter.ToUniversalTime())),
                new StyledSpan(GetDaysUntilExpiry(host, certificate).ToString(CultureInfo.InvariantCulture)));
        }
        table.ToScreen(host.Terminal).WriteTo(host.Out);
    }

    private static void WriteJson(CliHost host, List<(string File, X509Certificate2 Certificate)> found) =>
        host.Out.WriteLine(JsonText.Format(new CertificateListJson(found.Select(each => new CertificateJson(
            Path.GetFullPath(each.File), CertificateNames.Of(each.Certificate), GetPurpose(each.Certificate),
            each.Certificate.NotAfter.ToUniversalTime(), GetDaysUntilExpiry(host, each.Certificate),
            each.Certificate.SerialNumber.ToLowerInvariant())))));

    private static string GetPurpose(X509Certificate2 certificate)
    {
        if (certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(static each => each.CertificateAuthority))
            return "authority";
        var purposes = certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>()
            .SelectMany(static each => each.EnhancedKeyUsages.Cast<Oid>())
            .Select(static each => each.Value);
        return purposes.Contains(TlsIdentity.ServerAuthentication) ? "node" : "client";
    }

    private static int GetDaysUntilExpiry(CliHost host, X509Certificate2 certificate) =>
        (int)Math.Floor((certificate.NotAfter.ToUniversalTime() - host.Time.GetUtcNow().UtcDateTime).TotalDays);

    private static string FormatDate(DateTime utc) => utc.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);
}
