package awsapi

import "slices"

// caCertificate is the resource of the operations on a CA.
const caCertificate = "cacert/{certificateId}"

// principalRoutes returns the operations on certificates, on their CAs, and on their attachments to
// things.
func (v *Services) principalRoutes() []route {
	return slices.Concat(v.attachmentRoutes(), v.certificateRoutes(), v.caRoutes())
}

func (v *Services) attachmentRoutes() []route {
	r := v.Registry
	return []route{
		{
			"AttachThingPrincipal", "PUT /things/{thingName}/principals",
			principal, controlPlane, callHandler(r.AttachThingPrincipal),
		},
		{
			"DetachThingPrincipal", "DELETE /things/{thingName}/principals",
			principal, controlPlane, callHandler(r.DetachThingPrincipal),
		},
		{
			"ListThingPrincipals", "GET /things/{thingName}/principals",
			thing, controlPlane, callHandler(r.ListThingPrincipals),
		},
		{
			"ListPrincipalThings", "GET /principals/things",
			principal, controlPlane, callHandler(r.ListPrincipalThings),
		},
		{
			"ListThingPrincipalsV2", "GET /things/{thingName}/principals-v2",
			thing, controlPlane, callHandler(r.ListThingPrincipalsV2),
		},
		{
			"ListPrincipalThingsV2", "GET /principals/things-v2",
			principal, controlPlane, callHandler(r.ListPrincipalThingsV2),
		},
	}
}

func (v *Services) certificateRoutes() []route {
	r := v.Registry
	return []route{
		{
			"CreateKeysAndCertificate", "POST /keys-and-certificate",
			all, controlPlane, callHandler(r.CreateKeysAndCertificate),
		},
		{
			"CreateCertificateFromCsr", "POST /certificates",
			all, controlPlane, callHandler(r.CreateCertificateFromCsr),
		},
		{
			"RegisterCertificate", "POST /certificate/register",
			all, controlPlane, callHandler(r.RegisterCertificate),
		},
		{
			"RegisterCertificateWithoutCA", "POST /certificate/register-no-ca",
			all, controlPlane, callHandler(r.RegisterCertificateWithoutCA),
		},
		{
			"DescribeCertificate", "GET /certificates/{certificateId}",
			certificate, controlPlane, callHandler(r.DescribeCertificate),
		},
		{
			"UpdateCertificate", "PUT /certificates/{certificateId}",
			certificate, controlPlane, callHandler(r.UpdateCertificate),
		},
		{
			"DeleteCertificate", "DELETE /certificates/{certificateId}",
			certificate, controlPlane, callHandler(r.DeleteCertificate),
		},
		{
			"ListCertificates", "GET /certificates", all, controlPlane,
			callHandler(r.ListCertificates),
		},
	}
}

func (v *Services) caRoutes() []route {
	r := v.Registry
	return []route{
		{
			"GetRegistrationCode", "GET /registrationcode",
			all, controlPlane, callHandler(r.GetRegistrationCode),
		},
		{
			"DeleteRegistrationCode", "DELETE /registrationcode",
			all, controlPlane, callHandler(r.DeleteRegistrationCode),
		},
		{
			"RegisterCACertificate", "POST /cacertificate",
			all, controlPlane, callHandler(r.RegisterCACertificate),
		},
		{
			"DescribeCACertificate", "GET /cacertificate/{certificateId}",
			caCertificate, controlPlane, callHandler(r.DescribeCACertificate),
		},
		{
			"UpdateCACertificate", "PUT /cacertificate/{certificateId}",
			caCertificate, controlPlane, callHandler(r.UpdateCACertificate),
		},
		{
			"DeleteCACertificate", "DELETE /cacertificate/{certificateId}",
			caCertificate, controlPlane, callHandler(r.DeleteCACertificate),
		},
		{
			"ListCACertificates", "GET /cacertificates",
			all, controlPlane, callHandler(r.ListCACertificates),
		},
		{
			"ListCertificatesByCA", "GET /certificates-by-ca/{caCertificateId}",
			all, controlPlane, callHandler(r.ListCertificatesByCA),
		},
	}
}
