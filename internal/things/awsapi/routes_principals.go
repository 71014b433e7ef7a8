package awsapi

// principalRoutes returns the operations on certificates and their attachments to things.
func (v *Services) principalRoutes() []route {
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
			all, controlPlane, callHandler(r.RegisterCertificate),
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
