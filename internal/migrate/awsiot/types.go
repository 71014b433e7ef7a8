package awsiot

import "context"

// errNoEnrichment is the reason for copying a type without its mqtt5Configuration.
const errNoEnrichment = uncopyable("Unio adds no attributes of things to their messages; the " +
	"type and its things are copied")

func (m *migration) copyType(ctx context.Context, name string, item object) error {
	own, err := m.target.find(ctx, describeType.request(name))
	if err != nil {
		return err
	}
	const properties, enrichment = "thingTypeProperties", "mqtt5Configuration"
	if len(item.child(properties).pick(enrichment)) > 0 {
		m.report.leave(kindTypes, "the "+enrichment+" of "+name, errNoEnrichment)
	}
	delete(item.child(properties), enrichment)
	switch {
	case own == nil:
		err = m.apply(ctx, kindTypes, created,
			createType.request(name).withJSON(item.pick(properties)))
	case own.hasSame(item, properties):
		m.report.count(kindTypes, unchanged)
	default:
		err = m.apply(ctx, kindTypes, changed,
			updateType.request(name).withJSON(item.pick(properties)))
	}
	if err != nil {
		return err
	}
	if isDeprecated(own) && !isDeprecated(item) {
		// Things of this type may follow.
		if err := m.apply(ctx, kindDeprecations, deleted, undeprecate(name)); err != nil {
			return err
		}
	}
	return m.copyTags(ctx, item.text("thingTypeArn"))
}

func undeprecate(thingType string) request {
	return deprecateType.request(thingType).withJSON(object{"undoDeprecate": true})
}

func isDeprecated(thingType object) bool {
	return thingType.child("thingTypeMetadata").flag("deprecated")
}

// copyDeprecation follows the things, because a deprecated type takes no new ones.
func (m *migration) copyDeprecation(ctx context.Context, name string, item object) error {
	if !isDeprecated(item) {
		return nil
	}
	own, err := m.target.find(ctx, describeType.request(name))
	if err != nil {
		return err
	}
	if isDeprecated(own) {
		return m.apply(ctx, kindDeprecations, unchanged)
	}
	return m.apply(ctx, kindDeprecations, created, deprecateType.request(name))
}

func (m *migration) removeType(ctx context.Context, name string) error {
	return m.write(ctx, deprecateType.request(name), deleteType.request(name))
}

// whileUndeprecated calls fn while a type, which may be "", is not deprecated in Unio. AWS may have
// given it further things between two runs.
func (m *migration) whileUndeprecated(ctx context.Context, name string, fn func() error) error {
	if name == "" {
		return fn()
	}
	own, err := m.target.find(ctx, describeType.request(name))
	if err != nil {
		return err
	}
	if !isDeprecated(own) {
		return fn()
	}
	if err := m.write(ctx, undeprecate(name)); err != nil {
		return err
	}
	fnErr := fn()
	if err := m.write(ctx, deprecateType.request(name)); err != nil {
		return err
	}
	return fnErr
}
