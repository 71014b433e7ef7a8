import { Empty } from '../../ui/empty'
import { Go } from '../../ui/go'
import { Loading } from '../../ui/loading'
import { ManualLink } from '../../ui/manuallink'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { useUnused } from './inuse'

// Features says what each feature that is off is for.
export function Features() {
  const unused = useUnused()
  return (
    <Page title="More features" note="each joins the menu as soon as it is in use">
      {unused.loading ? (
        <Loading lines={4} />
      ) : unused.pages.length === 0 ? (
        <Empty title="All features are in use" />
      ) : (
        <div className="columns">
          {unused.pages.map((p) => (
            <Panel key={p.to} title={p.name}>
              <div className="panel-body stack">
                <p className="muted">{p.purpose}</p>
                <div className="tools">
                  <Go className="button" to={p.to}>
                    Open {p.name}
                  </Go>
                  <ManualLink page={p.manual} aria-label={`Read more about ${p.name}`}>
                    Read more
                  </ManualLink>
                </div>
              </div>
            </Panel>
          ))}
        </div>
      )}
    </Page>
  )
}
